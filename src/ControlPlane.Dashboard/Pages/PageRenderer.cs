using System.Diagnostics.CodeAnalysis;
using ControlPlane.Health.Objects;
using Microsoft.AspNetCore.Components;
using Microsoft.AspNetCore.Components.Web;
using Microsoft.Extensions.Logging;

namespace ControlPlane.Dashboard.Pages;

/// <summary>Renders components to HTML.</summary>
internal sealed class PageRenderer(IServiceProvider services, ILoggerFactory logging, TimeProvider time)
{
    public Task<string> RenderAsync(PageView view) => RenderAsync(typeof(Shell), new() { ["View"] = view });

    public Task<string> RenderAsync(PageSection section, ClusterSnapshot cluster, PageView view) =>
        RenderAsync(section.Component, new()
        {
            ["Cluster"] = cluster,
            ["View"] = view,
            ["Now"] = cluster.Revision is null ? time.GetUtcNow() : cluster.Now,
        });

    [UnconditionalSuppressMessage("Trimming", "IL2067", Justification = "The native build keeps this assembly whole.")]
    private async Task<string> RenderAsync(Type component, Dictionary<string, object?> parameters)
    {
        await using var renderer = new HtmlRenderer(services, logging);
        return await renderer.Dispatcher.InvokeAsync(async () =>
            (await renderer.RenderComponentAsync(component, ParameterView.FromDictionary(parameters))).ToHtmlString());
    }
}
