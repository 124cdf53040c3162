using ControlPlane.Agent.Lifecycle;
using ControlPlane.Agent.Linux;
using ControlPlane.Agent.Plugins;
using ControlPlane.Agent.Pods;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Wire;

namespace ControlPlane.Agent.Volumes.External;

/// <summary>The CSI and NFS volumes of this node, each with its own <see cref="VolumeWorker"/>. Thread-safe.</summary>
/// <param name="data">The absolute path of the agent's data directory.</param>
internal sealed class ExternalVolumes(string data, StorageApi api, VolumeContext context, TaskSupervisor tasks)
    : ISharedVolumes, IAgentComponent
{
    private const string TaskName = "volume-mount";

    private static readonly TimeSpan RepairInterval = TimeSpan.FromSeconds(5);

    private readonly string _directory = Path.Combine(data, KubeletDirectory.JournalName);
    private readonly VolumesInUse _inUse = new(api);

    // By volume key. Its lock also covers Require, so that no request reaches a worker that is exiting as idle.
    private readonly Dictionary<string, VolumeWorker> _workers = [];
    private volatile bool _knowsAllPods;

    public CsiRegistry Drivers { get; } = new(api, context.Time);

    /// <summary>The value for the node's <c>status.volumesInUse</c>.</summary>
    public IReadOnlyCollection<string> InUse => _inUse.Names;

    /// <summary>Set it before <see cref="Start"/>. The runner is built later, because it uses this object.</summary>
    public PodRunner? Pods { get; set; }

    /// <summary>Resumes the volumes of the last agent. It must precede the first sync of a pod.</summary>
    public void Start()
    {
        List<MountJournal> found = [];
        tasks.ForEach(TaskName, Directory.Exists(_directory) ? Directory.GetFiles(_directory, "*.json") : [],
            file => file, file => found.Add(MountJournal.Load(file)));

        // Complete the list before a worker can report it.
        foreach (var journal in found) _inUse.Set(journal.Record.Key, journal.Record.IsInUse);
        lock (_workers) found.ForEach(journal => Add(journal));
        tasks.Every("csi-node", RepairInterval, Drivers.RepairAsync);
        tasks.Every("volumes-in-use", RepairInterval, _inUse.RepairAsync);
    }

    /// <summary>Allows unmounting the volumes of pods that are neither on disk nor in the API.</summary>
    public void OnPodsSynced(IReadOnlySet<string> uids) => _knowsAllPods = true;

    public void OnNodeChanged(Api.Kinds.Nodes.Node node)
    {
        Drivers.OnNodeChanged(node.Metadata);
        _inUse.OnNodeChanged(node.Status.VolumesInUse);
    }

    /// <summary>Returns the path at which a volume is mounted for a pod. Otherwise starts mounting it.</summary>
    /// <exception cref="VolumePendingException">It is being mounted.</exception>
    /// <exception cref="VolumeMountException">That has failed or takes long. It is retried.</exception>
    public string Require(MountRequest request)
    {
        lock (_workers)
        {
            var worker = _workers.GetValueOrDefault(request.Key)
                ?? Add(new(_directory,
                    new MountRecord(request.Key, request.Csi?.Driver, request.Csi?.VolumeHandle ?? "", [])));
            return worker.Require(request);
        }
    }

    /// <summary>Like <see cref="Require"/>, but starts every mount before it throws.</summary>
    public void RequireAll(IEnumerable<MountRequest> requests)
    {
        Exception? obstacle = null;
        foreach (var request in requests)
        {
            try
            {
                Require(request);
            }
            catch (Exception failure) when (failure is VolumePendingException or VolumeMountException)
            {
                if (obstacle is not VolumeMountException) obstacle = failure;
            }
        }

        if (obstacle is not null) throw obstacle;
    }

    /// <summary>Prepares a <c>hostPath</c> through which a driver's mounts may propagate.</summary>
    public void PrepareForPropagation(string hostPath)
    {
        if (MountTable.Contains(context.Kubelet.Root, Path.GetFullPath(hostPath))) context.Kubelet.MakeShared();
    }

    public async Task<bool> IsForceDeletedAsync(Pod pod, CancellationToken cancellationToken)
    {
        try
        {
            var known = pod.Metadata;

            // A pod that is gone or replaced was deleted by force, because a graceful deletion waits for its mounts.
            var latest = await api.FindAsync(new(Pod.Resource, known.Namespace, known.Name), cancellationToken);
            return latest?.Uid != known.Uid || latest.As<Pod>().Metadata.DeletionGracePeriodSeconds == 0;
        }
        catch (Exception failure) when (failure is ApiException or HttpRequestException or IOException)
        {
            // An agent may not read a successor with the same name, unless it is bound to its node.
            return failure is ApiException { Status.Code: 403 };
        }
    }

    public bool HasMounts(string podUid)
    {
        lock (_workers) return _workers.Values.Any(worker => worker.Serves(podUid));
    }

    /// <inheritdoc cref="KubeletDirectory.UnmountVolumes"/>
    public Task TearDownAsync(CancellationToken cancellationToken)
    {
        context.Kubelet.UnmountVolumes();
        return Task.CompletedTask;
    }

    public IReadOnlyList<VolumeUsage> Usage()
    {
        lock (_workers) return [.. _workers.Values.SelectMany(worker => worker.Usage)];
    }

    private VolumeWorker Add(MountJournal journal)
    {
        IMounter mounter = journal.Record.Driver is null ? new NfsMounter(journal, context.Time)
            : new CsiMounter(journal, Drivers, _inUse, api, context.Kubelet, context.Sources.Tokens);
        var worker = _workers[journal.Record.Key] = new(journal, mounter, context);
        tasks.Run(TaskName, async stopping =>
        {
            while (true)
            {
                await worker.WaitAsync(stopping);
                await worker.SyncAsync(Pods!, _knowsAllPods, stopping);
                lock (_workers)
                {
                    if (worker.IsIdle && _workers.Remove(journal.Record.Key)) return;
                }
            }
        });
        return worker;
    }
}
