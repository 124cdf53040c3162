using System.Text.Json;
using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.CronJobs;
using ControlPlane.Api.Kinds.DaemonSets;
using ControlPlane.Api.Kinds.Deployments;
using ControlPlane.Api.Kinds.PersistentVolumes;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Kinds.StatefulSets;
using ControlPlane.Api.Kinds.VolumeCopies;
using ControlPlane.Cli.Runtime;
using ControlPlane.Client.Configuration;
using ControlPlane.Health.Surveys;

namespace ControlPlane.Cli.Installation;

/// <summary>Keeps <c>uninstall --delete-data</c> from deleting a claim that the remaining cluster needs.</summary>
internal static class ClaimGuard
{
    public const string Flag = "--delete-claims";

    /// <summary>Names the bound claims in the data directories.</summary>
    /// <returns>False if the volumes must stay, because no server can confirm that they are unused.</returns>
    /// <exception cref="UserException">A workload uses one, and <paramref name="isForced"/> is false.</exception>
    public static async Task<bool> CheckAsync(
        List<string> paths, bool isForced, Terminal terminal, CancellationToken stop)
    {
        var agent = paths.Find(path => Directory.Exists(Path.Combine(path, "volumes")));
        if (agent is null) return true;
        var handles = new DirectoryInfo(Path.Combine(agent, "volumes")).EnumerateDirectories()
            .Select(directory => directory.Name).ToHashSet();
        if (handles.Count == 0) return true;

        // The cluster's claims may then be those of the original, or its servers be at other addresses.
        if (agent == SetupState.AgentDirectory && SetupState.Find() is { HoldsAddress: false } host)
        {
            if (isForced) return true;
            throw new UserException("nothing was deleted, because this host has volumes but lacks its address "
                + host.Address, "If it was renumbered, first run: controlplane setup --node-ip ADDRESS",
                $"If it is a copy, add {Flag}, which deletes only the files on this host");
        }

        var server = paths.Find(path => Directory.Exists(Path.Combine(path, "pki")));
        List<(string Claim, string? Use)> claims;
        try
        {
            var files = new[] { server, agent }.OfType<string>().Select(path => Path.Combine(path, "kubeconfig"));
            var file = files.FirstOrDefault(File.Exists) ?? throw new IOException($"{agent} has no credentials");
            var config = KubeConfig.Load(file).Resolve();
            config = config with { Servers = [.. config.Servers.Union(CachedServersOf(agent))] };
            using var cluster = new Cluster(config, null, terminal);
            if (server is not null && await HasOneServerAsync(cluster, stop)) return true;
            claims = await FindAsync(cluster.Client, handles, stop);
        }
        catch (Exception failure) when (failure is IOException or ApiException or KubeConfigException or JsonException)
        {
            terminal.Error.WriteLine($"warning: cannot check whether {agent}/volumes is in use: {failure.Message}");
            var isOnlyServer = server is not null && CachedServersOf(agent).Count() == 1;
            if (isForced || isOnlyServer) return true;
            terminal.Error.WriteLine($"warning: the volumes are kept, because {Flag} is not given. Once you no longer "
                + $"need their data, delete {agent}/volumes and {agent}/volume-records");
            return false;
        }

        foreach (var (claim, use) in claims)
        {
            terminal.Out.WriteLine($"This host has the data of claim {claim}{(use is null ? "" : $", which {use}")}");
        }

        var moves = claims.Where(one => one.Use is not null)
            .Select(one => $"  controlplane volume move -n {one.Claim.Replace('/', ' ')}").ToList();
        if (isForced || moves.Count == 0) return true;
        throw new UserException("nothing was deleted, because the cluster needs claims on this host",
            ["While its agent runs, move them:", .. moves, $"To delete their data anyway, add {Flag}"]);
    }

    /// <summary>Returns each bound claim as NAMESPACE/NAME, with a clause about its use, or null if unused.</summary>
    /// <param name="handles">The names of the host's volume directories.</param>
    internal static async Task<List<(string Claim, string? Use)>> FindAsync(
        IResourceClient client, IReadOnlySet<string> handles, CancellationToken stop)
    {
        var claims = new List<(string, string?)>();
        foreach (var handle in handles.Order())
        {
            var volume = await client.FindAsync<PersistentVolume>(null, handle, stop);
            if (volume is not { Status.Phase: VolumePhase.Bound, Spec.ClaimRef: { Name: { } name } owner }) continue;
            var use = DisposableClaims.IsBuildCache(name)
                ? null : await UseOfAsync(client, new ListQuery(owner.Namespace), name, stop);
            claims.Add(($"{owner.Namespace}/{name}", use));
        }

        return claims;
    }

    private static async Task<string?> UseOfAsync(
        IResourceClient client, ListQuery team, string claim, CancellationToken stop)
    {
        try
        {
            var user = (await client.ListAsync<Pod>(team, stop)).Find(pod => !pod.IsFinished && pod.Spec.Volumes.Any(
                volume => volume.Ephemeral is null && volume.ClaimNameIn(pod.Metadata.Name) == claim));
            if (user is not null) return $"pod/{user.Metadata.Name} uses";

            // These need their claims also while they have no pod.
            foreach (var kind in (ResourceDescriptor[])
                [StatefulSet.Resource, Deployment.Resource, DaemonSet.Resource, CronJob.Resource])
            {
                var workload = (await client.ListAsync(kind, team, stop)).Items.FirstOrDefault(one => Uses(one, claim));
                if (workload is not null) return $"{ObjectLabel.Of(workload)} uses";
            }

            return null;
        }
        catch (ApiException denied) when (denied.Status.Code == 403)
        {
            // A host without a server has only its node's credentials.
            return claim.EndsWith(PreviousClaim.Suffix, StringComparison.Ordinal) ? null : "a workload may use";
        }
    }

    private static bool Uses(ResourceObject workload, string claim)
    {
        var document = workload.ToDocument();
        var volumes = (document.Object("spec", "jobTemplate") ?? document).Items("spec", "template", "spec", "volumes");
        var prefixes = document.Items("spec", "volumeClaimTemplates")
            .Select(template => $"{template.Text("metadata", "name")}-{workload.Name}-");
        return volumes.Any(volume => volume.Text("persistentVolumeClaim", "claimName") == claim)
            || prefixes.Any(prefix => claim.StartsWith(prefix, StringComparison.Ordinal));
    }

    // The cluster then ends with this host.
    private static async Task<bool> HasOneServerAsync(Cluster cluster, CancellationToken stop)
    {
        try
        {
            var listing = await cluster.Connection.FetchAsync(
                HttpMethod.Get, "/controlplane/v1/members", cancellationToken: stop);
            return JsonNode.Parse(listing).Count("members") == 1;
        }
        catch (ApiException denied) when (denied.Status.Code == 403)
        {
            return false;
        }
    }

    /// <summary>Returns the servers that an agent remembers. The one in its kubeconfig may be gone.</summary>
    /// <param name="configured">If given, returns none unless the agent learned of them through these.</param>
    internal static IEnumerable<Uri> CachedServersOf(string agent, IEnumerable<Uri>? configured = null)
    {
        var path = Path.Combine(agent, "servers.json");
        try
        {
            var cache = File.Exists(path) ? JsonNode.Parse(File.ReadAllBytes(path)) : null;
            if (configured is not null && cache.Text("configured") != string.Join(',', configured)) return [];
            return cache.Texts("servers").Select(url => new Uri(url));
        }
        catch (JsonException)
        {
            // A power loss can damage it. The agent writes it again.
            return [];
        }
    }
}
