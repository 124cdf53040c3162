using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.Apps;
using ControlPlane.Api.Kinds.ConfigMaps;
using ControlPlane.Api.Kinds.Deployments;
using ControlPlane.Api.Kinds.Leases;
using ControlPlane.Api.Views;
using ControlPlane.Store.States;

namespace ControlPlane.Simulation.ControlPlanes;

/// <summary>A client of 0.7 that releases an app, and is killed before or after the commit. It never unlocks.</summary>
internal sealed class ReleaseTenant(IResourceClient api, TenantClient client, SeededRandom random)
{
    public const string App = "site";

    private const string Annotation = "release", LockName = $"{App}.release";
    private const string Labels = $"'{AppLabels.App}':'{App}'";

    private string _committed = "";
    private int _number;

    public async Task WorkAsync(TimeSpan end)
    {
        await client.CreateAsync(Deployment.Resource, $$"""
            {'metadata':{'name':'{{App}}','labels':{ {{Labels}} } },'spec':{'selector':{'matchLabels':{ {{Labels}} } },
              'template':{'metadata':{'labels':{ {{Labels}},'app':'{{App}}'} },
                'spec':{'terminationGracePeriodSeconds':5,'containers':[{'name':'c','image':'i'}]} } } }
            """);
        await client.RepeatAsync(end, pauseSecondsMax: 60, ReleaseAsync);
    }

    /// <summary>Returns what the release controller has yet to do, or null.</summary>
    public string? Missing(StoreView view)
    {
        if (ConvergenceCheck.All<Lease>(view).Exists(lease => lease.Metadata.Name == LockName))
        {
            return "an abandoned release still has its lock";
        }

        var deployment = ConvergenceCheck.All<Deployment>(view).Single(one => one.Metadata.Name == App);
        var running = KindJson.ToDocument(deployment).Text("spec", "template", "metadata", "annotations", Annotation);
        return running == _committed ? null : $"the app runs release \"{running}\", not \"{_committed}\"";
    }

    private async Task ReleaseAsync()
    {
        var lease = await client.CreateAsync(Lease.Resource, $$"""
            {'metadata':{'name':'{{LockName}}','labels':{ {{Labels}},'{{AppLabels.Lock}}':'true'} } }
            """);
        var stored = await api.GetAsync(client.KeyOf(Deployment.Resource, App), default);

        // The undo record names the revision, which the Deployment's controller has yet to write.
        var view = stored.As<Deployment>();
        if (view.Status.ObservedGeneration != view.Metadata.Generation) return;
        var release = $"{App}.v{++_number}";
        var changed = stored.ToDocument().DeepClone().AsObject();
        var template = changed.ObjectOrNew("spec").ObjectOrNew("template");
        template.Metadata()["annotations"] = new JsonObject { [Annotation] = release };
        changed.Annotate(Revisions.ReleaseUndo, $"{lease.Uid},{release},{changed.Annotation(Revisions.Revision)},");
        await api.UpdateAsync(stored.Key, null, JsonBytes.Of(changed), WriteQuery.Default, default);
        if (random.NextBool(0.5)) return;
        await client.CreateAsync(
            ConfigMap.Resource, $$"""{'metadata':{'name':'{{release}}','labels':{ {{Labels}} } } }""");
        _committed = release;
    }
}
