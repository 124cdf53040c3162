using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Api.Kinds.PersistentVolumeClaims;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Kinds.Secrets;
using ControlPlane.Api.Quantities;

namespace ControlPlane.Cli.Jobs;

/// <summary>Rejects a job that could only wait forever, before time is spent on its image.</summary>
internal static class JobPreflight
{
    public static async Task CheckAsync(
        JobRequest request, JobStore store, TerminalWriter warnings, CancellationToken stop)
    {
        if (await store.FindPoolAsync(stop) is { } pool) RequireFit(request, pool);
        if (request.GpuModel is { } model) await RequireModelAsync(model, store.Client, stop);
        foreach (var input in request.Inputs)
        {
            var source = await store.GetAsync(input.Job, stop);
            if (!source.Latest.IsFailed) continue;
            throw new UserException($"--input: job {input.Job} has failed; run `controlplane job retry {input.Job}`");
        }

        foreach (var name in request.Secrets)
        {
            if (await store.Client.FindAsync(new(Secret.Resource, store.Namespace, name), stop) is not null) continue;
            throw new UserException($"--secret: there is no Secret \"{name}\"; see `kubectl create secret generic -h`");
        }

        foreach (var name in request.Volumes.Select(volume => volume.Claim))
        {
            var claim = await store.Client.FindAsync(new(PersistentVolumeClaim.Resource, store.Namespace, name), stop)
                ?? throw new UserException($"--volume: there is no claim \"{name}\"; see `controlplane get pvc`");
            var spec = claim.ToDocument().At("spec");
            var isShared = spec.Text("storageClassName") != "local"
                && spec.Texts("accessModes").Exists(mode => mode is "ReadWriteMany" or "ReadOnlyMany");
            if (isShared || request.Indexes.Count == 1) continue;
            var problem = $"the claim \"{name}\" can be mounted on only one node; use an NFS or CSI volume";
            if (request.Nodes > 1) throw new UserException($"--volume: {problem}");
            warnings.WriteLine($"warning: {problem} to spread the tasks");
        }
    }

    /// <param name="pool">The <c>status.pool</c> of the default queue.</param>
    public static void RequireFit(JobRequest request, JsonObject pool)
    {
        (string Flag, string Resource, string Amount)[] wanted =
        [
            ("--gpus", JobRow.Gpu, $"{request.Gpus}"),
            ("--cpus", "cpu", request.Cpus),
            ("--memory", "memory", request.Memory ?? "0"),
        ];
        foreach (var (flag, resource, amount) in wanted)
        {
            var each = Quantity.Parse(amount);
            var largest = Quantity.Parse(pool.TextOrNull("largestNode", resource) ?? "0");
            if (each > largest)
            {
                throw new UserException($"{flag} {amount} fits no node: the largest has {largest}; request less");
            }

            var total = Quantity.Parse(pool.TextOrNull("total", resource) ?? "0");
            if ((double)each.MilliValue * request.Nodes <= total.MilliValue) continue;
            throw new UserException(
                $"--nodes {request.Nodes} with {flag} {amount} exceeds the cluster's {total}; request less");
        }
    }

    private static async Task RequireModelAsync(string model, IResourceClient client, CancellationToken stop)
    {
        List<Node> nodes;
        try
        {
            nodes = await client.ListAsync<Node>(new ListQuery(LabelSelector: GpuUse.ProductLabel), stop);
        }
        catch (ApiException denied) when (denied.Status.Code == 403)
        {
            // The scheduler then reports that no node matches.
            return;
        }

        var known = nodes.Select(node => node.Metadata.Labels![GpuUse.ProductLabel]).Distinct().ToList();
        if (known.Contains(GpuUse.ProductOf(model))) return;
        var remedy = known.Count == 0 ? "no node names its model, so remove the flag"
            : $"use one of: {string.Join(", ", known.Order(StringComparer.Ordinal))}";
        throw new UserException($"--gpu-model: no node has \"{model}\"; {remedy}");
    }
}
