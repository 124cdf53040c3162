using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Client.Informers;

namespace ControlPlane.Backups.Volumes;

/// <summary>The hooks of the containers that mount a claim, during one backup.</summary>
internal sealed class BackupHooks(VolumeOperation operation, string claim)
{
    // A variable, because an annotation would let anyone who can patch a pod run commands in it.
    private const string HookVariable = "CONTROLPLANE_BACKUP_HOOK", DirectoryVariable = "CONTROLPLANE_BACKUP_DIR";
    private const string CleanupVariable = "CONTROLPLANE_BACKUP_CLEANUP";

    private readonly HashSet<string> _preparedPodUids = [];

    public bool HasRun => _preparedPodUids.Count > 0;

    /// <summary>Returns the directory that the hooks have filled, or null for the whole volume.</summary>
    /// <param name="execute">Gets a pod, a container's name and a script.</param>
    public async Task<string?> RunAsync(Func<Pod, string, string, Task> execute)
    {
        var directories = new HashSet<string?>();
        foreach (var pod in await operation.Objects.PodsOfAsync(operation.Namespace, claim))
        {
            foreach (var container in ContainersOf(pod))
            {
                await execute(pod, container.Name, $"eval \"${{{HookVariable}?}}\"");
                directories.Add(container.Env.LastOrDefault(variable => variable.Name == DirectoryVariable)?.Value);
                _preparedPodUids.Add(pod.Metadata.Uid);
            }
        }

        return directories.Count < 2 ? directories.SingleOrDefault()
            : throw new VolumeCopyException($"the hooks of claim {claim} differ in {DirectoryVariable}; use one value");
    }

    /// <summary>Lets the pods whose hook has run delete what it wrote.</summary>
    /// <param name="execute">As for <see cref="RunAsync"/>.</param>
    /// <returns>A problem, or null.</returns>
    public async Task<string?> CleanUpAsync(Func<Pod, string, string, Task> execute)
    {
        var cleanups =
            from pod in await operation.Objects.PodsOfAsync(operation.Namespace, claim)
            where _preparedPodUids.Contains(pod.Metadata.Uid) && pod.IsAlive
            from container in ContainersOf(pod)
            where container.Env.Any(variable => variable.Name == CleanupVariable)
            select (pod, container.Name);
        try
        {
            foreach (var (pod, container) in cleanups) await execute(pod, container, $"eval \"${CleanupVariable}\"");
            return null;
        }
        catch (VolumeCopyException failure)
        {
            return $"after the backup, {failure.Message}";
        }
    }

    /// <summary>Runs the copy, and fails if a pod whose hook did not run had the claim at any time during it.</summary>
    public async Task GuardAsync(Func<Task> copy)
    {
        string? missed = null;

        // A watch also sees a pod that starts and exits during the copy.
        await using (var informers = new InformerGroup(operation.Client, operation.Time))
        {
            var pods = informers.Watch(Pod.Resource, new(operation.Namespace), change =>
            {
                if (IsUnprepared(change.Latest.As<Pod>())) missed = change.Latest.Name;
                return false;
            });
            await pods.WhenSynced(operation.Stop);
            await copy();

            // The watch may lag behind, so wait until it has reached the revision at which the copy ended.
            var current = await operation.Client.ListAsync(Pod.Resource, new(operation.Namespace), operation.Stop);
            if (current.Items.FirstOrDefault(item => IsUnprepared(item.As<Pod>())) is { } late) missed = late.Name;
            await pods.CatchUpAsync(current.Revision, operation.Stop);
        }

        if (missed is null) return;
        throw new VolumeCopyException($"pod {missed} started during the backup, so its hook did not run; try again");
    }

    private bool IsUnprepared(Pod pod) => !_preparedPodUids.Contains(pod.Metadata.Uid) && ContainersOf(pod).Any();

    private IEnumerable<Container> ContainersOf(Pod pod)
    {
        if (!pod.IsBound || pod.IsFinished) return [];
        var names = pod.Spec.Volumes.Where(volume => volume.ClaimNameIn(pod.Metadata.Name) == claim)
            .Select(volume => volume.Name).ToList();
        return pod.Spec.Containers.Concat(pod.Spec.InitContainers.Where(one => one.RestartPolicy == "Always"))
            .Where(container => container.Env.Any(variable => variable.Name == HookVariable)
                && container.VolumeMounts.Any(mount => names.Contains(mount.Name)));
    }
}
