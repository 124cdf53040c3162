using System.Runtime.CompilerServices;
using System.Text.Json;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.ApiServer.Authentication;
using ControlPlane.ApiServer.Authorization;
using ControlPlane.ApiServer.Http;
using Microsoft.AspNetCore.Http;

namespace ControlPlane.ApiServer.Live;

/// <summary>Reads the problems that one caller may see now. Calls must not overlap.</summary>
/// <param name="namespace">Null for all, and those of the cluster.</param>
/// <param name="about">Null for all objects.</param>
internal delegate Task<ProblemReport> ProblemReader(
    string? @namespace, ResourceKey? about, CancellationToken cancellationToken);

/// <summary>Serves the problems of the dashboard's overview, as a stream of the hub and as a REST route.</summary>
internal sealed class LiveProblems(LiveContext context, AccessGuard guard)
{
    private static readonly TimeSpan Interval = TimeSpan.FromSeconds(1);

    /// <summary>Responds with the first report of the stream.</summary>
    public static async Task ServeAsync(LiveContext context, HttpContext http)
    {
        http.Request.RequireGet();
        HubArgument<ProblemRequest>.RequireKnown(http.Request.Query);
        var request = new ProblemRequest
        {
            Kind = http.Request.Text("kind"),
            Resource = http.Request.Text("resource"),
            ApiVersion = http.Request.Text("apiVersion"),
            Namespace = http.Request.Text("namespace"),
            Name = http.Request.Text("name"),
        };
        using var guard = new AccessGuard(context.Pipeline.Authorizer, http.Abort);
        var reports = new LiveProblems(context, guard).FollowAsync(request, http.Caller(), http.RequestAborted);
        var document = JsonSerializer.SerializeToNode(await reports.FirstAsync(), HubJson.Default.ProblemReport);
        await SmallBody.RespondAsync(http, document!.AsObject());
    }

    /// <summary>Returns the current report, and another after each change.</summary>
    /// <exception cref="ApiException">The request is invalid or forbidden.</exception>
    public async IAsyncEnumerable<ProblemReport> FollowAsync(
        ProblemRequest request, Caller caller, [EnumeratorCancellation] CancellationToken cancellationToken)
    {
        var @namespace = string.IsNullOrEmpty(request.Namespace) ? null : request.Namespace;
        var about = ObjectOf(request, @namespace);
        guard.Require(caller, AccessRequest.ForPath("get", ProblemReport.Path));

        // The reader filters by permission. These checks keep an empty report from passing for a healthy one.
        if (about is { } key) guard.Require(caller, AccessRequest.For("list", key.Resource, key.Namespace));
        else if (@namespace is not null) guard.Require(caller, AccessRequest.For("list", Pod.Resource, @namespace));

        var read = context.Problems(caller);
        ProblemReport? sent = null;
        while (true)
        {
            var report = await read(@namespace, about, cancellationToken);
            if (sent is null || !report.Items.SequenceEqual(sent.Items)) yield return report;
            sent = report;
            await Task.Delay(Interval, context.Pipeline.Context.Time, cancellationToken);
        }
    }

    private ResourceKey? ObjectOf(ProblemRequest request, string? @namespace)
    {
        if (string.IsNullOrEmpty(request.Name))
        {
            if (string.IsNullOrEmpty(request.Kind) && string.IsNullOrEmpty(request.Resource)) return null;
            throw ApiErrors.BadRequest("name is missing: name one object, or omit kind and resource");
        }

        var resource = new LiveWatch(context, guard).FindResource(request.Kind, request.Resource, request.ApiVersion);
        return new ResourceKey(resource, resource.IsNamespaced ? @namespace ?? "default" : null, request.Name);
    }
}
