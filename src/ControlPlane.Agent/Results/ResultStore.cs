using System.Collections.Concurrent;
using ControlPlane.Agent.Linux;
using ControlPlane.Agent.Pods;
using ControlPlane.Api.Kinds.Jobs;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Quantities;

namespace ControlPlane.Agent.Results;

/// <summary>
/// Stores a finished task's output volume as <c>results/NAMESPACE/ID</c>, and what it has written in its directory as
/// <c>ID.changes</c>. Thread-safe.
/// </summary>
/// <param name="limitBytes">The size of a namespace's results from which its new tasks are rejected.</param>
internal sealed class ResultStore(string data, long limitBytes, TimeProvider time)
{
    // All namespaces together get this many times the limit.
    private const int SharesMax = 4;

    // Of an index that resumes. The older one is for a user whose last run has spoiled its checkpoint.
    private const int RunsMax = 2;

    private const string ChangesSuffix = ".changes";

    private readonly string _root = Path.Combine(data, "results");
    private readonly ConcurrentDictionary<(string Namespace, TaskResult Result), Lazy<long>> _sizes = [];

    // Held while a result is added, and the runs that it replaces are deleted.
    private readonly Lock _adding = new();

    public long LimitBytes => limitBytes;

    /// <summary>Returns the pods that have started and not ended.</summary>
    public Func<IEnumerable<Pod>> Running { get; set; } = () => [];

    public void Load()
    {
        if (!Directory.Exists(_root)) return;
        foreach (var entry in new DirectoryInfo(_root).GetDirectories().SelectMany(one => one.GetDirectories()))
        {
            if (TaskResult.Parse(entry.Name) is { } result) Register(entry.Parent!.Name, result);

            // A crash, or an agent of an earlier release, has deleted only the output.
            var isOrphan = entry.Extension == ChangesSuffix
                && !Directory.Exists(entry.FullName[..^ChangesSuffix.Length]);
            if (isOrphan) RecursiveDelete.Delete(entry.FullName);
        }
    }

    /// <summary>Returns the directory that a running pod writes, or null if its output is not kept.</summary>
    public string? OutputOf(Pod pod) => Describe(pod) is null ? null : DirectoryOf(pod).Volume(JobMarkers.OutputVolume);

    /// <summary>Returns the size of what a running pod would add, or null if it would add nothing.</summary>
    public long? PendingBytesOf(Pod pod) => OutputOf(pod) is { } output && Directory.Exists(output)
        ? SizeOf(output, DirectoryOf(pod).TaskChanges) : null;

    /// <summary>Returns the size of the earlier runs that <see cref="Add"/> will delete for a running pod.</summary>
    public long ReplacedBytesOf(Pod pod)
    {
        if (TaskSource.ResumedBy(pod.Metadata) is null || Describe(pod) is not { } own) return 0;
        var @namespace = pod.Metadata.Namespace!;
        return EarlierRunsOf(@namespace, own).Skip(RunsMax - 1)
            .Sum(old => _sizes.TryGetValue((@namespace, old), out var size) ? size.Value : 0L);
    }

    /// <summary>Moves all of a finished pod's files into the store. Idempotent.</summary>
    public void Add(Pod pod, bool hasSucceeded)
    {
        if (OutputOf(pod) is not { } output) return;
        var @namespace = pod.Metadata.Namespace!;
        var resumes = TaskSource.ResumedBy(pod.Metadata) is not null;

        // A part of the last run's files must not become the last run.
        if (resumes && !DirectoryOf(pod).HasRun()) return;
        var result = Stored(@namespace).Find(one => $"{one.PodUid}" == pod.Metadata.Uid);
        if (result is null)
        {
            if (!Directory.Exists(output)) return;
            result = Describe(pod)! with { HasSucceeded = hasSucceeded };
            ResultFiles.Sync(output);
            AtomicFile.CreateDirectory(Path.Combine(_root, @namespace));
        }

        var changes = DirectoryOf(pod).TaskChanges;
        ResultFiles.RemoveUnkept(changes);
        ResultFiles.Sync(changes);
        lock (_adding)
        {
            // The pod's directory keeps the changes until this is repeated after a crash.
            var path = PathOf(@namespace, result);
            if (Directory.Exists(output)) AtomicFile.PublishDirectory(output, path);
            Register(@namespace, result);
            if (Directory.Exists(changes) && Directory.EnumerateFileSystemEntries(changes).Any())
            {
                AtomicFile.PublishDirectory(changes, path + ChangesSuffix);
                Register(@namespace, result);
            }

            if (!resumes) return;
            foreach (var old in EarlierRunsOf(@namespace, result).Skip(RunsMax - 1)) Delete(@namespace, old);
        }
    }

    /// <summary>Returns why a new task must run elsewhere, or null.</summary>
    public PodRejection? CheckSpace(Pod pod)
    {
        if (Describe(pod) is not { } own) return null;
        var @namespace = pod.Metadata.Namespace!;

        // A task must not wait for the files that it resumes from.
        var source = TaskSource.ResumedBy(pod.Metadata);
        var others = _sizes.Where(entry => source is null || entry.Key.Result.Index != own.Index
            || (entry.Key.Result.JobUid != own.JobUid && $"{entry.Key.Result.JobUid}" != source.Uid));
        var used = others.GroupBy(entry => entry.Key.Namespace, entry => entry.Value.Value)
            .ToDictionary(sizes => sizes.Key, sizes => sizes.Sum());
        used.TryAdd(@namespace, 0);
        if (used[@namespace] >= limitBytes)
        {
            return new(JobMarkers.NoSpaceReason, "the namespace's results have reached this node's limit of "
                + $"{ByteSize.Format(limitBytes)}; fetch a finished job, and run `controlplane job delete`");
        }

        // One namespace's excess is not charged to the others, and each can always use an equal part.
        var totalBytesMax = (double)limitBytes * SharesMax;
        var isFull = used.Values.Sum(bytes => Math.Min(bytes, limitBytes)) >= totalBytesMax;
        if (!isFull || used[@namespace] < totalBytesMax / used.Count) return null;
        return new(JobMarkers.NoSpaceReason, "the results of all namespaces fill this node's space for them, and this "
            + "one has its part; run `controlplane job delete`, or ask for a larger --job-results-size");
    }

    /// <summary>Returns the size of a namespace's stored results.</summary>
    public long UsedBytes(string @namespace) =>
        _sizes.Where(entry => entry.Key.Namespace == @namespace).Sum(entry => entry.Value.Value);

    /// <summary>Returns the namespaces whose results have reached the limit.</summary>
    public List<string> FullNamespaces() =>
        [.. _sizes.Keys.Select(key => key.Namespace).Distinct().Where(name => UsedBytes(name) >= limitBytes)];

    public List<TaskResult> Stored(string @namespace) =>
        [.. _sizes.Keys.Where(key => key.Namespace == @namespace).Select(key => key.Result)];

    /// <summary>Returns the stored results, and the files of running tasks.</summary>
    public List<TaskResult> List(string @namespace)
    {
        // In this order, so that a task that ends meanwhile is not missed.
        var running = Running().Where(pod => pod.Metadata.Namespace == @namespace).Select(Describe)
            .OfType<TaskResult>().Select(one => one with { IsRunning = true, ExpirySeconds = 0 }).ToList();
        return [.. Stored(@namespace).UnionBy(running, result => result.PodUid)];
    }

    /// <inheritdoc cref="ResultFiles.IsIncomplete"/>
    public bool IsIncomplete(string @namespace, TaskResult result) =>
        ResultFiles.IsIncomplete(PathOf(@namespace, result) + ChangesSuffix);

    /// <summary>Returns the directories of a result, or null. That of the changes need not exist.</summary>
    public (string Output, string Changes)? Find(string @namespace, string id)
    {
        if (TaskResult.Parse(id) is not { } wanted) return null;

        // The task may have ended since it was listed.
        var result = List(@namespace).Find(one => one.PodUid == wanted.PodUid && one.JobUid == wanted.JobUid
            && one.Index == wanted.Index);
        if (result is null) return null;
        if (!result.IsRunning) return (PathOf(@namespace, result), PathOf(@namespace, result) + ChangesSuffix);
        var directory = new PodDirectory(data, $"{result.PodUid}");
        return (directory.Volume(JobMarkers.OutputVolume), directory.TaskChanges);
    }

    /// <summary>Returns the results that need not outlive their Job any more.</summary>
    public List<(string Namespace, TaskResult Result)> Expired()
    {
        var now = time.GetUtcNow().ToUnixTimeSeconds();
        return [.. _sizes.Keys.Where(key => key.Result.ExpirySeconds < now)];
    }

    public void Delete(string @namespace, TaskResult result)
    {
        RecursiveDelete.Delete(PathOf(@namespace, result));
        RecursiveDelete.Delete(PathOf(@namespace, result) + ChangesSuffix);
        _sizes.TryRemove((@namespace, result), out _);
    }

    private static long SizeOf(string output, string changes) =>
        ResultFiles.SizeOf(output) + (Directory.Exists(changes) ? ResultFiles.SizeOf(changes) : 0);

    // Complete runs first, and then newest first.
    private List<TaskResult> EarlierRunsOf(string @namespace, TaskResult last) =>
    [
        .. Stored(@namespace).Where(one => one.JobUid == last.JobUid && one.Index == last.Index)
            .Where(one => one.CreatedSeconds < last.CreatedSeconds)
            .OrderBy(one => IsIncomplete(@namespace, one)).ThenByDescending(one => one.CreatedSeconds),
    ];

    private PodDirectory DirectoryOf(Pod pod) => new(data, pod.Metadata.Uid);

    private string PathOf(string @namespace, TaskResult result) => Path.Combine(_root, @namespace, $"{result}");

    private void Register(string @namespace, TaskResult result)
    {
        var path = PathOf(@namespace, result);
        _sizes[(@namespace, result)] =
            new Lazy<long>(() => SizeOf(path, path + ChangesSuffix), LazyThreadSafetyMode.PublicationOnly);
    }

    private TaskResult? Describe(Pod pod)
    {
        var metadata = pod.Metadata;
        if (JobMarkers.NumberIn(metadata, JobMarkers.KeepSeconds) is not { } keepSeconds) return null;
        var volume = pod.Spec.Volumes.FirstOrDefault(one => one.Name == JobMarkers.OutputVolume);
        if (volume?.EmptyDir is not { Medium: null or "" } || JobMarkers.IndexOf(pod) is not { } index) return null;
        if (!Guid.TryParse(metadata.ControllerRef?.Uid, out var job)) return null;
        if (!Guid.TryParse(metadata.Uid, out var uid)) return null;
        var expiry = time.GetUtcNow().ToUnixTimeSeconds() + Math.Min(keepSeconds, JobMarkers.KeepSecondsMax);
        return new(job, index, HasSucceeded: false, metadata.CreationTimestamp.ToUnixTimeSeconds(), expiry, uid);
    }
}
