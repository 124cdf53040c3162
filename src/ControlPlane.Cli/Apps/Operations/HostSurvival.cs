using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.Apps;
using ControlPlane.Api.Kinds.DatabaseServers;
using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Api.Kinds.PersistentVolumeClaims;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Apps.Releases;
using ControlPlane.Apps.Versions;

namespace ControlPlane.Cli.Apps.Operations;

/// <summary>Whether an app keeps working if any one host is lost, as far as the user may read its objects.</summary>
/// <param name="Obstacles">What stays down until the host returns, or until a restore.</param>
/// <param name="Pauses">What is down until it has started on another host.</param>
internal sealed record HostSurvival(IReadOnlyList<string> Obstacles, IReadOnlyList<string> Pauses)
{
    /// <summary>Why the objects could not be read, or null.</summary>
    public string? Failure { get; private init; }

    public string Line => (Obstacles.Count, Pauses.Count) switch
    {
        _ when Failure is not null => $"Survives a host: unknown ({Failure}); see `controlplane app status` later",
        (0, 0) => "Survives a host: yes",
        (0, _) => $"Survives a host: after a pause, because {string.Join("; ", Pauses)}",
        _ => $"Survives a host: no, because {string.Join("; ", Obstacles)}",
    };

    /// <summary>A failed request is no error here, because a deploy calls this after its release.</summary>
    /// <returns>Null if the app has no release.</returns>
    public static async Task<HostSurvival?> ReadAsync(AppStore store, CancellationToken stop)
    {
        try
        {
            return await ReadOrThrowAsync(store, stop);
        }
        catch (Exception failure) when (!stop.IsCancellationRequested && IsFailedRequest(failure))
        {
            return new HostSurvival([], []) { Failure = failure.Message };
        }
    }

    private static bool IsFailedRequest(Exception failure) =>
        failure is ApiException or IOException or HttpRequestException or OperationCanceledException;

    private static async Task<HostSurvival?> ReadOrThrowAsync(AppStore store, CancellationToken stop)
    {
        if ((await store.ReleasesAsync(stop)).LastOrDefault()?.Version is not { } app) return null;
        var obstacles = new List<string>();
        var pauses = new List<string>();
        var nodes = await DatabaseReport.OrNullAsync(store.Client.ListAsync(Node.Resource, ListQuery.All, stop));
        if (nodes?.Items.Count == 1) obstacles.Add("the cluster has one node");
        foreach (var volume in AppVolume.AllOf(app))
        {
            var claim = await DatabaseReport.OrNullAsync(
                store.Client.GetAsync<PersistentVolumeClaim>(store.Namespace, volume.Claim, stop));
            if (claim is null) obstacles.Add($"the volume {volume.Name} may be on one node");
            else if (await store.IsLocalAsync(claim, stop)) obstacles.Add($"the volume {volume.Name} is on one node");
            else if (!claim.Spec.AccessModes.Any(mode => mode is "ReadWriteMany" or "ReadOnlyMany"))
            {
                obstacles.Add($"the volume {volume.Name} stays attached to a lost node until that is fenced");
            }
        }

        foreach (var database in AppDatabase.AllOf(app))
        {
            if (await IsReplicatedAsync(store, database, stop)) continue;
            obstacles.Add($"{database.Engine.Name} is a single instance");
        }

        var pods = await DatabaseReport.OrNullAsync(store.ListAsync(Pod.Resource, stop)) ?? [];
        var nodesByProcess = pods.Select(one => one.As<Pod>()).Where(pod => pod is { IsAlive: true, IsBound: true })
            .ToLookup(pod => pod.Metadata.Labels?.GetValueOrDefault(AppLabels.Process), pod => pod.Spec.NodeName);
        var another = nodes is null ? "another, if the cluster has one" : "another";
        foreach (var process in app.LongRunning.Where(process => nodesByProcess[process].Distinct().Count() == 1))
        {
            pauses.Add($"{process} runs on one node, and must first start on {another}");
        }

        return new(obstacles, pauses);
    }

    public JsonObject ToJson() => new()
    {
        ["survives"] = Failure is null ? (bool?)(Obstacles.Count == 0) : null,
        ["obstacles"] = new JsonArray([.. Obstacles.Select(one => (JsonNode)one)]),
        ["pauses"] = new JsonArray([.. Pauses.Select(one => (JsonNode)one)]),
    };

    private static async Task<bool> IsReplicatedAsync(AppStore store, AppDatabase database, CancellationToken stop)
    {
        var server = await DatabaseReport.OrNullAsync(
            store.Client.GetAsync<DatabaseServer>(store.Namespace, database.Name, stop));
        return server is null ? database.Settings.IsReplicated : server.Spec.Replicas > 1;
    }
}
