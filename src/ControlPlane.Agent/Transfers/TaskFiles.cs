using System.Collections.Concurrent;
using System.IO.Compression;
using System.Security.Cryptography;
using System.Text;
using System.Text.Json.Nodes;
using ControlPlane.Agent.Images.Layers;
using ControlPlane.Agent.Lifecycle;
using ControlPlane.Agent.Linux;
using ControlPlane.Agent.Pods;
using ControlPlane.Agent.Results;
using ControlPlane.Agent.Volumes;
using ControlPlane.Api.Kinds.Jobs;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Quantities;
using ControlPlane.Client.Http;
using ControlPlane.Images.Layers;

namespace ControlPlane.Agent.Transfers;

/// <summary>
/// Gets a task its last files and its inputs before it starts (ADR 246). A server chooses the results. An input is
/// stored once, as <c>inputs/NAMESPACE/KEY/INDEX</c>. Thread-safe.
/// </summary>
/// <param name="server">Null if the agent has no HTTP connection.</param>
internal sealed class TaskFiles(
    string data, ResultStore results, ApiConnection? server, IPodEventRecorder events, TaskSupervisor tasks,
    TimeProvider time) : IAgentComponent
{
    private const string TaskName = "task-files";

    private static readonly TimeSpan BlockingMax = TimeSpan.FromMilliseconds(200);
    private static readonly TimeSpan SweepInterval = TimeSpan.FromSeconds(5);
    private static readonly TimeSpan UnusedInputLifetime = TimeSpan.FromHours(1);
    private static readonly TimeSpan IdleTimeout = TimeSpan.FromMinutes(2);

    private readonly string _inputs = Path.Combine(data, "inputs");
    private readonly ConcurrentDictionary<string, (Task Work, CancellationTokenSource Cancellation)> _copies = [];

    // By namespace. Held while its inputs are added or removed.
    private readonly ConcurrentDictionary<string, SemaphoreSlim> _locks = [];

    public PodRunner? Pods { get; set; }

    private string Staging => Path.Combine(_inputs, ".partial");

    public void Start()
    {
        tasks.ForEach(TaskName, [Staging], path => path, RecursiveDelete.Delete);
        tasks.Every(TaskName, SweepInterval, Sweep);
    }

    /// <summary>Starts to copy what a pod needs, and throws until all of it is there.</summary>
    /// <returns>The directories of its inputs, by volume name.</returns>
    public async Task<Dictionary<string, string>> RequireAsync(Pod pod)
    {
        var volumes = TaskSource.ParseInputs(pod.Metadata.Annotations?.GetValueOrDefault(TaskSource.Inputs)).Keys;
        if (volumes.Count == 0 && TaskSource.ResumedBy(pod.Metadata) is null) return [];
        var uid = pod.Metadata.Uid;
        if (!File.Exists(RecordOf(uid)) || _copies.ContainsKey(uid))
        {
            if (!_copies.TryGetValue(uid, out var copy))
            {
                var cancellation = CancellationTokenSource.CreateLinkedTokenSource(tasks.Stopping);
                copy = _copies[uid] = (Task.Run(() => CopyAsync(pod, [.. volumes], cancellation.Token)), cancellation);
                tasks.Adopt(TaskName, Task.WhenAny(copy.Work));
                await Task.WhenAny(copy.Work, Task.Delay(BlockingMax, time));
            }

            if (!copy.Work.IsCompleted) throw new VolumePendingException("copying its files");
            if (_copies.TryRemove(uid, out _)) copy.Cancellation.Dispose();
            await ObserveAsync(pod, copy.Work);
        }

        return volumes.Zip(File.ReadAllLines(RecordOf(uid)))
            .ToDictionary(pair => pair.First, pair => Path.Combine(_inputs, pod.Metadata.Namespace!, pair.Second));
    }

    private async Task ObserveAsync(Pod pod, Task copy)
    {
        try
        {
            await copy;
        }
        catch (ApiException unavailable) when (unavailable.Status.Code == 409)
        {
            // The Job creates another pod later, so that no GPU is held meanwhile.
            Pods!.Reject(pod, new(JobMarkers.NoFilesReason, unavailable.Message));
            throw new VolumePendingException(unavailable.Message);
        }
        catch (ApiException gone) when (gone.Status.Code == 410)
        {
            throw new CannotRunException(gone.Message);
        }
        catch (Exception failure) when (failure is not CannotRunException)
        {
            throw new IOException($"cannot copy the task's files yet: {failure.Message}", failure);
        }
    }

    // Lists the keys of the pod's inputs, and exists once it has all of its files.
    private string RecordOf(string uid) => Path.Combine(new PodDirectory(data, uid).TaskData, "inputs");

    private async Task CopyAsync(Pod pod, List<string> volumes, CancellationToken stop)
    {
        Directory.CreateDirectory(new PodDirectory(data, pod.Metadata.Uid).TaskData);
        if (TaskSource.ResumedBy(pod.Metadata) is not null) await ResumeAsync(pod, stop);
        var exclusive = volumes.Count == 0 ? null : _locks.GetOrAdd(pod.Metadata.Namespace!, _ => new(1, 1));
        if (exclusive is not null) await exclusive.WaitAsync(stop);
        try
        {
            var keys = new List<string>();
            foreach (var volume in volumes) keys.Add(await AddInputAsync(pod, volume, keys, stop));
            var lines = string.Concat(keys.Select(key => $"{key}\n"));
            AtomicFile.Write(RecordOf(pod.Metadata.Uid), lines, AtomicFile.OwnerOnly, Durability.PowerLoss);
        }
        finally
        {
            exclusive?.Release();
        }
    }

    private async Task ResumeAsync(Pod pod, CancellationToken stop)
    {
        var plan = await PlanAsync(pod, volume: "", stop);
        var directory = new PodDirectory(data, pod.Metadata.Uid);
        if (plan.Items("results").FirstOrDefault() is { } result)
        {
            await StageAsync(staged => UnpackAsync(pod, "", result, staged, long.MaxValue, stop), staged =>
            {
                Publish(Path.Combine(staged, ResultArchiver.Output), directory.Volume(JobMarkers.OutputVolume));
                Publish(Path.Combine(staged, ResultArchiver.Changes), directory.TaskChanges);
            }, stop);
        }

        if (plan.TextOrNull("note") is not { } note) return;

        // The pod of that run, which has the same note, is gone after a preemption or a drain.
        if (ResultFiles.RemoveNote(directory.TaskChanges) is { } lost) note += $", which are incomplete: {lost}";
        events.RecordEvent(pod, 0, "Normal", JobMarkers.TaskEventReason, note);
    }

    /// <param name="own">The keys of the pod's other inputs.</param>
    private async Task<string> AddInputAsync(Pod pod, string volume, List<string> own, CancellationToken stop)
    {
        var parts = (await PlanAsync(pod, volume, stop)).Items("results").ToList();
        var ids = Encoding.ASCII.GetBytes(string.Join(' ', parts.Select(part => part.Text("id"))));
        var key = Convert.ToHexStringLower(SHA256.HashData(ids));
        var team = Path.Combine(_inputs, pod.Metadata.Namespace!);
        var path = Path.Combine(team, key);
        if (Directory.Exists(path)) return key;
        if (DiskUsage.Of(team) > results.LimitBytes) RemoveUnused(team, TimeSpan.Zero, own);

        // As much as the namespace's results may take on one node.
        var leftBytes = (long)Math.Min(long.MaxValue / 2, 2.0 * results.LimitBytes) - DiskUsage.Of(team);
        await StageAsync(async staged =>
        {
            foreach (var part in parts)
            {
                var target = Path.Combine(staged, $"{TaskResult.Parse(part.Text("id"))?.Index}");
                leftBytes -= await UnpackAsync(pod, volume, part, target, leftBytes, stop);
                File.SetUnixFileMode(target, (UnixFileMode)0b111_101_101);
            }

            File.SetUnixFileMode(staged, (UnixFileMode)0b111_101_101);
        }, staged => Publish(staged, path), stop);
        return key;
    }

    private async Task StageAsync(Func<string, Task> fill, Action<string> publish, CancellationToken stop)
    {
        var staged = Path.Combine(Staging, $"{Guid.NewGuid():n}");
        AtomicFile.CreateDirectory(staged);
        try
        {
            await fill(staged);
            ResultFiles.Sync(staged);
            stop.ThrowIfCancellationRequested();
            publish(staged);
        }
        finally
        {
            RecursiveDelete.Delete(staged);
        }
    }

    private static void Publish(string staged, string target)
    {
        if (!Directory.Exists(staged)) return;
        RecursiveDelete.Delete(target);
        AtomicFile.CreateDirectory(Path.GetDirectoryName(target)!);
        AtomicFile.PublishDirectory(staged, target);
    }

    /// <returns>The bytes that the files take.</returns>
    private async Task<long> UnpackAsync(
        Pod pod, string volume, JsonObject result, string target, long capacityBytes, CancellationToken stop)
    {
        await StreamPipe.RunAsync(WriteAsync, input => VolumeTransfers.OnThreadAsync(() =>
        {
            using var writer = new LayerWriter(target) { IsVolume = true, CapacityBytes = capacityBytes };
            using var gzip = new GZipStream(input, CompressionMode.Decompress, leaveOpen: true);
            try
            {
                writer.Write(new LayerReader(gzip));
            }
            catch (IOException) when (writer.IsOverCapacity)
            {
                throw new CannotRunException("the namespace's inputs exceed twice this node's limit of "
                    + $"{ByteSize.Format(results.LimitBytes)} for results; put large data on a volume");
            }

            input.CopyTo(Stream.Null);
            return target;
        }));
        return ResultFiles.SizeOf(target);

        async Task WriteAsync(Stream archive)
        {
            if (results.Find(pod.Metadata.Namespace!, result.Text("id")) is { } local)
            {
                await VolumeTransfers.OnThreadAsync(() =>
                {
                    var isForRun = volume.Length == 0;
                    ResultArchiver.Write(local, isForRun, archive, _ => stop.ThrowIfCancellationRequested());
                    return target;
                });
                return;
            }

            var url = UrlOf(pod, volume, result.Text("node"), result.Text("id"));
            using var response = await server!.SendAsync(HttpMethod.Get, url, accept: "*/*", cancellationToken: stop);
            await using var body = await response.Content.ReadAsStreamAsync(stop);
            await StreamPipe.CountAsync(body, _ => { }, input => input.CopyToAsync(archive, stop), stop, IdleTimeout);
        }
    }

    private async Task<JsonNode?> PlanAsync(Pod pod, string volume, CancellationToken stop) => server is null
        ? throw new CannotRunException("this agent has no connection through which to copy a task's files")
        : JsonNode.Parse(await server.FetchAsync(HttpMethod.Get, UrlOf(pod, volume), cancellationToken: stop));

    private static string UrlOf(Pod pod, string volume, string? node = null, string? result = null) =>
        TaskSource.Path + QueryString.Of(("namespace", pod.Metadata.Namespace), ("pod", pod.Metadata.Name),
            ("volume", volume), ("node", node), ("result", result));

    private void Sweep()
    {
        foreach (var uid in _copies.Keys.Where(uid => Pods?.Find(uid) is null or { State.IsOver: true }))
        {
            if (!_copies.TryRemove(uid, out var copy)) continue;
            copy.Cancellation.Cancel();
            copy.Cancellation.Dispose();
        }

        if (!Directory.Exists(_inputs)) return;
        foreach (var team in Directory.GetDirectories(_inputs).Where(path => path != Staging))
        {
            var exclusive = _locks.GetOrAdd(Path.GetFileName(team), _ => new(1, 1));
            if (!exclusive.Wait(0)) continue;
            tasks.ForEach(TaskName, [team], path => path, path => RemoveUnused(path, UnusedInputLifetime, []));
            exclusive.Release();
        }
    }

    // A directory's mtime is that of its last use.
    private void RemoveUnused(string team, TimeSpan lifetime, List<string> spared)
    {
        if (!Directory.Exists(team) || Directory.GetDirectories(team) is not [_, ..] inputs) return;
        var used = PodDirectory.UidsIn(data).Select(RecordOf).Where(File.Exists).SelectMany(File.ReadAllLines)
            .Concat(spared).ToHashSet();
        var now = time.GetUtcNow().UtcDateTime;
        foreach (var input in inputs)
        {
            if (used.Contains(Path.GetFileName(input))) Directory.SetLastWriteTimeUtc(input, now);
            else if (now - Directory.GetLastWriteTimeUtc(input) >= lifetime) Discard(input);
        }
    }

    // Moved away first, so that a half-deleted input is never found.
    private void Discard(string input)
    {
        var doomed = Path.Combine(Staging, $"{Guid.NewGuid():n}");
        Publish(input, doomed);
        RecursiveDelete.Delete(doomed);
    }
}
