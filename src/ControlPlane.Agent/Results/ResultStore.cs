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
/// <param name="limitBytes">
/// The size of a namespace's output from which its new tasks are rejected. Its changes may take as much again.
/// </param>
internal sealed class ResultStore(string data, long limitBytes, TimeProvider time)
{
    // All namespaces together get this many times the limit.
    private const int SharesMax = 4;

    // Of an index that resumes. The older one is for a user whose last run has spoiled its checkpoint.
    private const int RunsMax = 2;

    private const string ChangesSuffix = ".changes";

    // Among the changes, where a task's own dot files are never kept.
    private const string IncompleteMarker = ".incomplete";

    private readonly string _root = Path.Combine(data, "results");
    private readonly ConcurrentDictionary<(string Namespace, TaskResult Result), Lazy<Usage>> _sizes = [];

    // Held while changes are measured against the capacity and added.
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

    /// <summary>Moves a finished pod's files into the store. Idempotent.</summary>
    /// <returns>A sentence that names the files which were not kept, or null.</returns>
    public string? Add(Pod pod, bool hasSucceeded)
    {
        if (OutputOf(pod) is not { } output) return null;
        var @namespace = pod.Metadata.Namespace!;
        var resumes = TaskSource.ResumedBy(pod.Metadata) is not null;

        // A part of the last run's files must not become the last run.
        if (resumes && !DirectoryOf(pod).HasRun()) return null;
        var result = Stored(@namespace).Find(one => $"{one.PodUid}" == pod.Metadata.Uid);
        if (result is null)
        {
            if (!Directory.Exists(output)) return null;
            result = Describe(pod)! with { HasSucceeded = hasSucceeded };
            ResultFiles.Sync(output);
            AtomicFile.CreateDirectory(Path.Combine(_root, @namespace));
        }

        ResultFiles.RemoveUnkept(DirectoryOf(pod).TaskChanges);
        ResultFiles.Sync(DirectoryOf(pod).TaskChanges);
        lock (_adding)
        {
            // The pod's directory keeps the changes until this is repeated after a crash.
            if (Directory.Exists(output)) AtomicFile.PublishDirectory(output, PathOf(@namespace, result));
            Register(@namespace, result);
            List<TaskResult> earlier = resumes ? EarlierRunsOf(@namespace, result) : [];
            foreach (var old in earlier.Skip(RunsMax - 1)) Delete(@namespace, old);
            return AddChanges(pod, result, earlier.FirstOrDefault());
        }
    }

    /// <summary>Returns why a new task must run elsewhere, or null.</summary>
    public PodRejection? CheckSpace(Pod pod)
    {
        if (Describe(pod) is not { } own) return null;
        var @namespace = pod.Metadata.Namespace!;

        // A task that resumes needs space for its changes too, but must not wait for the files that it resumes from.
        var source = TaskSource.ResumedBy(pod.Metadata);
        var others = _sizes.Where(entry => source is null || entry.Key.Result.Index != own.Index
            || (entry.Key.Result.JobUid != own.JobUid && $"{entry.Key.Result.JobUid}" != source.Uid));
        var used = others.GroupBy(entry => entry.Key.Namespace, entry => entry.Value.Value)
            .ToDictionary(sizes => sizes.Key, sizes => Math.Max(
                sizes.Sum(size => size.OutputBytes), source is null ? 0L : sizes.Sum(size => size.ChangesBytes)));
        if (used.GetValueOrDefault(@namespace) >= limitBytes)
        {
            return new(JobMarkers.NoSpaceReason, "the namespace's results have reached this node's limit of "
                + $"{ByteSize.Format(limitBytes)}; fetch a finished job, and run `controlplane job delete`");
        }

        // One namespace's excess is not charged to the others.
        if (used.Values.Sum(bytes => Math.Min(bytes, limitBytes)) / SharesMax < limitBytes) return null;
        return new(JobMarkers.NoSpaceReason, "the results of all namespaces fill this node's space for them; ask for a "
            + "larger --job-results-size");
    }

    /// <summary>Returns the size of a namespace's stored output.</summary>
    public long UsedBytes(string @namespace) =>
        _sizes.Where(entry => entry.Key.Namespace == @namespace).Sum(entry => entry.Value.Value.OutputBytes);

    /// <summary>Returns the namespaces whose output has reached the limit.</summary>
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

    /// <summary>Returns whether a run has lost files for which it has no newer ones.</summary>
    public bool IsIncomplete(string @namespace, TaskResult result) =>
        File.Exists(Path.Combine(PathOf(@namespace, result) + ChangesSuffix, IncompleteMarker));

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

    /// <param name="superseded">An earlier run whose changes yield to these, or null.</param>
    private string? AddChanges(Pod pod, TaskResult result, TaskResult? superseded)
    {
        var @namespace = pod.Metadata.Namespace!;
        var changes = DirectoryOf(pod).TaskChanges;
        if (!Directory.Exists(changes)) return null;
        var needsSpace = superseded is not null && ResultFiles.SizeOf(changes) > FreeForChanges(@namespace);

        // Other jobs must not displace a checkpoint. CheckSpace bounds the excess, as it does for output.
        var resumes = TaskSource.ResumedBy(pod.Metadata) is not null;
        var freeBytes = resumes ? limitBytes : FreeForChanges(@namespace);
        var remedy = resumes ? "ask for a larger --job-results-size" : "run `controlplane job delete` for old jobs";
        var (names, isComplete) = ResultFiles.Trim(changes, freeBytes);
        if (!isComplete) File.WriteAllText(Path.Combine(changes, IncompleteMarker), "");
        var note = names is null ? null
            : $"{names} did not fit into the {ByteSize.Format(freeBytes)} that the namespace has left on the node; "
                + $"{remedy}, or write large files to a volume";
        if (note is not null) File.WriteAllText(Path.Combine(changes, TaskResult.NoteFile), note);
        if (!Directory.EnumerateFileSystemEntries(changes).Any()) return null;
        AtomicFile.PublishDirectory(changes, PathOf(@namespace, result) + ChangesSuffix);
        Register(@namespace, result);

        // Only a complete run replaces an earlier one, which may have the only checkpoint.
        if (needsSpace && note is null) Delete(@namespace, superseded!);
        return note;
    }

    private long FreeForChanges(string @namespace)
    {
        var own = _sizes.Where(entry => entry.Key.Namespace == @namespace).Sum(one => one.Value.Value.ChangesBytes);
        var all = _sizes.GroupBy(entry => entry.Key.Namespace, entry => entry.Value.Value.ChangesBytes)
            .Sum(sizes => Math.Min(sizes.Sum(), limitBytes));
        return (long)Math.Max(0, Math.Min(limitBytes - own, ((double)limitBytes * SharesMax) - all));
    }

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
        _sizes[(@namespace, result)] = new Lazy<Usage>(Measure, LazyThreadSafetyMode.PublicationOnly);

        Usage Measure() => new(ResultFiles.SizeOf(path),
            Directory.Exists(path + ChangesSuffix) ? ResultFiles.SizeOf(path + ChangesSuffix) : 0);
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

    private sealed record Usage(long OutputBytes, long ChangesBytes);
}
