using ControlPlane.Agent.Linux;
using ControlPlane.Agent.Plugins;
using ControlPlane.Agent.Pods;
using ControlPlane.Agent.Pods.Environments;
using ControlPlane.Agent.Volumes;
using ControlPlane.Api.Kinds.PersistentVolumes;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Images;

namespace ControlPlane.Agent.Runtimes.Processes;

/// <summary>Resolves a container's environment and volumes, for any runtime.</summary>
/// <param name="data">The absolute path of the agent's data directory.</param>
internal sealed class ContainerDependencies(
    string data, ISourceReader reader, IReadOnlyList<NodeInterface> interfaces, IPodEventRecorder events)
{
    private readonly VolumeDirectories _volumes = new(data);

    /// <summary>
    /// Reads the objects that the container references and populates its volumes. Throws the exceptions that
    /// <see cref="StartFailures"/> handles.
    /// </summary>
    /// <param name="image">Null for a host process.</param>
    public async Task<(Dictionary<string, string> Environment, List<BindMount> Mounts)> ResolveAsync(
        Pod pod, Container container, HostInfo node, StoredImage? image, CancellationToken cancellationToken)
    {
        // The ingress proxy can use its token volume without a mount.
        var getsVolumes = image is not null || IngressProxyLaunch.AppliesTo(pod);
        container = TokenVolumes.WithoutAdmittedMount(pod, container);
        if (reader.Tokens is not null && TokenVolumes.IsWantedBy(pod, container)
            && (getsVolumes || CanMountTokenOnHost(pod)))
        {
            (pod, container) = TokenVolumes.AddDefault(pod, container);
        }

        var sources = new Dictionary<SourceName, SourceData?>();
        var volumes = new PodVolumes(pod, new(data, pod.Metadata.Uid), getsVolumes || Sandbox.IsPossible);
        var mounted = volumes.VolumesOf(container).ToList();
        foreach (var source in
            ContainerEnvironment.SourcesOf(container).Union(mounted.SelectMany(ProjectedFiles.SourcesOf)))
        {
            sources[source] = await reader.ReadAsync(pod, source, cancellationToken);
        }

        var services = await reader.ServicesAsync(pod, cancellationToken);
        var environment = ContainerEnvironment.Build(pod, container, node, sources, services, image?.Program.Variables);
        var paths = new Dictionary<string, string>();
        foreach (var volume in mounted)
        {
            paths[volume.Name] = volume switch
            {
                { HostPath: { } host } => PrepareHostPath(pod, container, volume.Name, host),
                { EmptyDir: not null } => volumes.CreateEmptyDir(volume),
                _ when ProjectedFiles.IsProjected(volume) => volumes.Project(volume, node, sources,
                    (await TokenVolumes.FilesOfAsync(pod, volume, reader.Tokens, cancellationToken)).Files),
                _ when volume.ClaimNameIn(pod.Metadata.Name) is { } claim =>
                    await ClaimDirectoryAsync(pod, container, claim, node, cancellationToken),
                _ => throw new CannotRunException($"volume {volume.Name} has an unsupported type; supported types: "
                    + "emptyDir, hostPath, configMap, secret, downwardAPI, projected, persistentVolumeClaim "
                    + "and ephemeral"),
            };
        }

        return (environment, volumes.Bind(container, paths, environment));
    }

    private string PrepareHostPath(Pod pod, Container container, string volume, HostPathSource host)
    {
        foreach (var warning in interfaces.Select(one => one.WarningFor(host.Path)).OfType<string>())
        {
            events.RecordEvent(pod, pod.Spec.IndexOf(container.Name), "Warning", "InterfaceNotServed", warning);
        }

        return HostPaths.Prepare(volume, host);
    }

    private static bool CanMountTokenOnHost(Pod pod)
    {
        if (!Sandbox.IsPossible) return false;
        try
        {
            // Never removed, unlike other mount points: the pods of all agents on this host share it.
            Directory.CreateDirectory(TokenVolumes.MountPath);
            return true;
        }
        catch (Exception denied) when (denied is IOException or UnauthorizedAccessException)
        {
            // The sandbox would have to shadow /run, which hides sockets that are created later. That is justified only
            // for a pod that shows an interest in its token.
            return pod.Spec.AutomountServiceAccountToken == true
                || pod.Spec.ServiceAccountName is not (null or "default");
        }
    }

    private async Task<string> ClaimDirectoryAsync(
        Pod pod, Container container, string claim, HostInfo node, CancellationToken cancellationToken)
    {
        if (await reader.VolumeAsync(pod, claim, cancellationToken) is not { } volume)
        {
            throw new VolumePendingException($"persistentvolumeclaim \"{claim}\" is not bound yet");
        }

        if (volume.Spec.HostPath is { } host) return HostPaths.Prepare(claim, host);
        if (volume.Spec.Local is { } local) return HostPaths.Prepare(claim, new(local.Path, "Directory"));
        if (volume.LocalNode == node.Name)
        {
            // The status of a cached volume, or of one that only an earlier release has mounted, records no use.
            var predatesNode = volume.Metadata.CreationTimestamp < node.InstalledAt
                && volume.Metadata.Finalizers?.Contains(PersistentVolume.DirectoryFinalizer) == true;
            var hasRun = new PodDirectory(data, pod.Metadata.Uid).HasRun(container.Name)
                || pod.Status.InitContainerStatuses.Concat(pod.Status.ContainerStatuses).Any(status =>
                    status.Name == container.Name && status.State.Running is not null);
            var directory = _volumes.Ensure(volume, wasUsed: predatesNode || hasRun);
            if (pod.Spec.SecurityContext is not { FsGroup: { } group } security) return directory;
            if (security.FsGroupChangePolicy == "Always") VolumeOwnership.ApplyAlways(directory, group);
            else VolumeOwnership.ApplyOnRootMismatch(directory, group);
            return directory;
        }

        throw new CannotRunException(volume.LocalNode is { } other
            ? $"persistentvolumeclaim \"{claim}\" is on node {other}, not on {node.Name}: remove spec.nodeName"
            : $"volume {volume.Metadata.Name} of persistentvolumeclaim \"{claim}\" has an unsupported type; "
                + "supported are storage class local, and hostPath and local volumes");
    }
}

/// <summary>A claim is not bound to a volume yet.</summary>
internal sealed class VolumePendingException(string message) : Exception(message);
