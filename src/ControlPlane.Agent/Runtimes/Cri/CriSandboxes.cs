using System.Net;
using System.Text.Json.Nodes;
using ControlPlane.Agent.Devices;
using ControlPlane.Agent.Networking.Links;
using ControlPlane.Agent.Pods;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Kinds.RuntimeClasses;

namespace ControlPlane.Agent.Runtimes.Cri;

/// <summary>
/// Maintains one CRI sandbox per pod, which holds the namespaces that its containers share. A sandbox is kept while the
/// pod's network directory has a <c>sandbox</c> file, which records its address and network namespace.
/// </summary>
internal sealed class CriSandboxes(CriClient cri, CriConfigs configs, string data)
{
    public const string FileName = "sandbox";

    /// <summary>Returns a pod's sandbox configuration, which CRI also requires for creating each container.</summary>
    public async Task<SandboxConfig> ConfigOfAsync(Pod pod, CancellationToken cancellationToken) => configs.SandboxOf(
        pod, CriConfigs.CgroupParentOf(await ReadConfigurationAsync(cancellationToken), HandlerOf(pod)));

    public async Task<DeviceSupport> DeviceSupportOfAsync(Pod pod, CancellationToken cancellationToken) =>
        DeviceSupport.OfContainerd(await ReadConfigurationAsync(cancellationToken), HandlerOf(pod));

    /// <summary>Returns the pod's sandbox, creating it if necessary.</summary>
    /// <param name="range">The node's pod CIDR, or null if none is assigned.</param>
    /// <returns>The sandbox ID.</returns>
    public async Task<string> EnsureAsync(Pod pod, IPNetwork? range, CancellationToken cancellationToken)
    {
        var sandboxFile = SandboxFileOf(pod.Metadata.Uid);
        Directory.CreateDirectory(Path.GetDirectoryName(sandboxFile)!);
        File.AppendAllText(sandboxFile, "");
        var known = (await ListAsync(cancellationToken)).FirstOrDefault(item => item.Metadata.Uid == pod.Metadata.Uid);
        if (known is { IsStopped: true }) await RemoveAsync(known.Id, cancellationToken);
        var id = known is { IsStopped: false } ? known.Id : await RunAsync(pod, range, cancellationToken);
        if (pod.Spec.HostNetwork == true) return id;
        var response = await cri.CallAsync(
            cri.Runtime.PodSandboxStatusAsync, new CriStatusRequest { Id = id, Verbose = true }, cancellationToken);
        var text = response.Status.Address?.Text;
        if (!IPAddress.TryParse(text, out var address) || range?.Contains(address) != true)
        {
            await RemoveAsync(id, cancellationToken);
            throw new IOException($"containerd gave the pod the address \"{text}\", which is not in the node's "
                + $"spec.podCIDR \"{range}\": configure CNI as described in docs/operations/containerd.md");
        }

        var network = JsonNode.Parse(response.Info.GetValueOrDefault("info", "{}"))
            .Items("runtimeSpec", "linux", "namespaces").FirstOrDefault(space => space.Text("type") == "network");
        AtomicFile.Write(
            sandboxFile, $"{text}\n{network.Text("path")}\n", AtomicFile.OwnerOnly, Durability.ProcessCrash);
        return id;
    }

    /// <summary>Returns the pod's network, or null if it uses the host's network or has no sandbox.</summary>
    public PodNetwork? NetworkOf(Pod pod) => SandboxFileOf(pod.Metadata.Uid) is var sandboxFile
        && File.Exists(sandboxFile)
        && File.ReadAllLines(sandboxFile) is [var address, var file] ? new(IPAddress.Parse(address), file) : null;

    /// <summary>Removes the sandboxes that are no longer needed, with their containers.</summary>
    public async Task SweepAsync(CancellationToken cancellationToken) => await Parallel.ForEachAsync(
        (await ListAsync(cancellationToken)).Where(item => !File.Exists(SandboxFileOf(item.Metadata.Uid))),
        cancellationToken, async (item, stop) => await RemoveAsync(item.Id, stop));

    /// <summary>Removes all sandboxes of this agent, with their containers.</summary>
    public async Task RemoveAllAsync(CancellationToken cancellationToken) => await Parallel.ForEachAsync(
        await ListAsync(cancellationToken), cancellationToken, async (item, stop) => await RemoveAsync(item.Id, stop));

    private async Task<string> RunAsync(Pod pod, IPNetwork? range, CancellationToken cancellationToken)
    {
        // containerd generates its CNI configuration from the pod CIDR, unless it already has one.
        var settings = new CriSettings { Runtime = new() { PodRange = new() { Text = $"{range}" } } };
        await cri.CallAsync(cri.Runtime.UpdateRuntimeConfigAsync, settings, cancellationToken);
        var run = new RunSandbox { Config = await ConfigOfAsync(pod, cancellationToken), Handler = HandlerOf(pod) };
        return (await cri.CallAsync(cri.Runtime.RunPodSandboxAsync, run, cancellationToken)).Text;
    }

    private async Task RemoveAsync(string id, CancellationToken cancellationToken)
    {
        await cri.CallAsync(cri.Runtime.StopPodSandboxAsync, new CriName { Text = id }, cancellationToken);
        await cri.CallAsync(cri.Runtime.RemovePodSandboxAsync, new CriName { Text = id }, cancellationToken);
    }

    private async Task<IEnumerable<SandboxList.Types.Item>> ListAsync(CancellationToken cancellationToken)
    {
        var request = new ListSandboxes { Filter = new() { Labels = { configs.Labels } } };
        return (await cri.CallAsync(cri.Runtime.ListPodSandboxAsync, request, cancellationToken)).Items;
    }

    private static string HandlerOf(Pod pod) =>
        RuntimeClassAdmission.HandlerOf(pod.Metadata, pod.Spec.RuntimeClassName);

    private string SandboxFileOf(string uid) => Path.Combine(new PodDirectory(data, uid).Network, FileName);

    private async Task<string> ReadConfigurationAsync(CancellationToken cancellationToken)
    {
        var status = await cri.CallAsync(
            cri.Runtime.StatusAsync, new RuntimeStatusRequest { Verbose = true }, cancellationToken);
        return status.Info.GetValueOrDefault("config", "{}");
    }
}
