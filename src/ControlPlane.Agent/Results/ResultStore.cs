using System.Collections.Concurrent;
using ControlPlane.Agent.Linux;
using ControlPlane.Agent.Pods;
using ControlPlane.Agent.Volumes;
using ControlPlane.Api.Kinds.Jobs;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Quantities;
using ControlPlane.Platform;
using Microsoft.Win32.SafeHandles;

namespace ControlPlane.Agent.Results;

/// <summary>Stores the output volumes of finished tasks as <c>results/NAMESPACE/ID</c>. Thread-safe.</summary>
/// <param name="limitBytes">The size of a namespace's results from which its new tasks wait.</param>
internal sealed class ResultStore(string data, long limitBytes, TimeProvider time)
{
    // Each file counts at least this much, which also bounds the inodes.
    private const long EntryBytes = 4096;

    // All namespaces together get this many times the limit.
    private const int SharesMax = 4;

    // As deep as an archive goes.
    private const int DepthMax = 256;

    private readonly string _root = Path.Combine(data, "results");
    private readonly ConcurrentDictionary<(string Namespace, TaskResult Result), Lazy<long>> _sizes = [];

    public long LimitBytes => limitBytes;

    public static long SizeOf(string directory) =>
        Math.Max(DiskUsage.Of(directory), DiskUsage.EntriesOf(directory) * EntryBytes) + EntryBytes;

    public void Load()
    {
        if (!Directory.Exists(_root)) return;
        foreach (var entry in new DirectoryInfo(_root).GetDirectories().SelectMany(one => one.GetDirectories()))
        {
            if (TaskResult.Parse(entry.Name) is { } result) Register(entry.Parent!.Name, result);
        }
    }

    /// <summary>Returns the directory that a running pod writes, or null if its output is not kept.</summary>
    public string? OutputOf(Pod pod) => Describe(pod) is null ? null
        : new PodDirectory(data, pod.Metadata.Uid).Volume(JobMarkers.OutputVolume);

    /// <summary>Moves a finished pod's output into the store. Idempotent.</summary>
    public void Add(Pod pod, bool hasSucceeded)
    {
        if (OutputOf(pod) is not { } output || !Directory.Exists(output)) return;
        var @namespace = pod.Metadata.Namespace!;
        var result = Describe(pod)! with { HasSucceeded = hasSucceeded };
        Sync(FileSyscalls.Open(output, FileSyscalls.DirectoryOnly), isDirectory: true, depth: 0);
        AtomicFile.CreateDirectory(Path.Combine(_root, @namespace));
        AtomicFile.PublishDirectory(output, PathOf(@namespace, result));
        Register(@namespace, result);
    }

    /// <exception cref="VolumeMountException">The pod's namespace, or the node, has reached its limit.</exception>
    public void RequireSpace(Pod pod)
    {
        if (OutputOf(pod) is not { } output || Directory.Exists(output)) return;
        if (_sizes.Values.Sum(size => size.Value) / SharesMax >= limitBytes)
        {
            throw new VolumeMountException(JobMarkers.OutputVolume, "the results of all namespaces fill this node's "
                + "space for them; run `controlplane job delete`, or ask for a larger --job-results-size");
        }

        if (UsedBytes(pod.Metadata.Namespace!) < limitBytes) return;
        throw new VolumeMountException(JobMarkers.OutputVolume, "the namespace's results have reached this node's "
            + $"limit of {ByteSize.Format(limitBytes)}; fetch a finished job, and run `controlplane job delete`");
    }

    public long UsedBytes(string @namespace) =>
        _sizes.Where(entry => entry.Key.Namespace == @namespace).Sum(entry => entry.Value.Value);

    public List<TaskResult> List(string @namespace) =>
        [.. _sizes.Keys.Where(key => key.Namespace == @namespace).Select(key => key.Result)];

    /// <summary>Returns the directory of a stored result, or null.</summary>
    public string? Find(string @namespace, string id) =>
        TaskResult.Parse(id) is { } result && _sizes.ContainsKey((@namespace, result))
            ? PathOf(@namespace, result) : null;

    public List<(string Namespace, TaskResult Result)> Expired()
    {
        var now = time.GetUtcNow().ToUnixTimeSeconds();
        return [.. _sizes.Keys.Where(key => key.Result.ExpirySeconds < now)];
    }

    public void Delete(string @namespace, TaskResult result)
    {
        RecursiveDelete.Delete(PathOf(@namespace, result));
        _sizes.TryRemove((@namespace, result), out _);
    }

    // After a power cut, an empty file must not pass for a result. syncfs would wait for other pods' writes too.
    private static void Sync(int descriptor, bool isDirectory, int depth)
    {
        if (descriptor < 0) return;
        using var handle = new SafeFileHandle(descriptor, ownsHandle: true);
        if (isDirectory && depth < DepthMax)
        {
            foreach (var name in RecursiveDelete.NamesIn(descriptor))
            {
                var type = FileSyscalls.StatusOf(descriptor, name)?.Type;
                if (type is not (FileStatus.RegularType or FileStatus.DirectoryType)) continue;
                var inner = FileSyscalls.OpenAt(descriptor, name, Native.OpenReadOnly | FileSyscalls.NoFollow);
                Sync(inner, type == FileStatus.DirectoryType, depth + 1);
            }
        }

        RandomAccess.FlushToDisk(handle);
    }

    private string PathOf(string @namespace, TaskResult result) => Path.Combine(_root, @namespace, $"{result}");

    private void Register(string @namespace, TaskResult result) => _sizes[(@namespace, result)] =
        new Lazy<long>(() => SizeOf(PathOf(@namespace, result)), LazyThreadSafetyMode.PublicationOnly);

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
