using System.Collections.Concurrent;
using System.IO.Compression;
using System.Net.WebSockets;
using System.Text;
using ControlPlane.Agent.Images.Layers;
using ControlPlane.Agent.Linux;
using ControlPlane.Agent.Results;
using ControlPlane.Agent.Volumes;
using ControlPlane.Api.Kinds.Jobs;
using ControlPlane.Api.Kinds.PersistentVolumes;
using ControlPlane.Api.Kinds.VolumeCopies;
using ControlPlane.Api.Quantities;
using ControlPlane.Api.Wire;
using ControlPlane.Images.Layers;

namespace ControlPlane.Agent.Transfers;

/// <summary>Serves the sessions that copy a local volume from or to this node, or read job results (ADR 144).</summary>
internal sealed class VolumeTransfers(
    VolumeDirectories directories, ResultStore results, VolumeWriters writers, IResourceClient client,
    TimeProvider time)
{
    private static readonly TimeSpan ReportInterval = TimeSpan.FromSeconds(1);

    // The sockets of the running imports, by directory.
    private readonly ConcurrentDictionary<string, WebSocket> _imports = new();

    public async Task ServeAsync(WebSocket socket, SessionRequest request, CancellationToken stop)
    {
        using var ending = CancellationTokenSource.CreateLinkedTokenSource(stop);
        var session = new Session(socket, ending.Token);
        var work = RunAsync(session, request);
        try
        {
            while (await Task.WhenAny(work, Task.Delay(ReportInterval, time, stop)) != work)
            {
                await session.Channel.SendAsync(session.Progress, stop);
            }

            await session.Channel.SendAsync(await work, stop);
            await session.Channel.DrainAsync(stop);
        }
        finally
        {
            await ending.CancelAsync();
            await work;
        }
    }

    private async Task<TransferReport> RunAsync(Session session, SessionRequest request)
    {
        try
        {
            if (request.VolumeOperation is TaskResult.List or TaskResult.Delete || ExportsResult(request))
            {
                await ServeResultsAsync(session, request);
                return session.Progress with { Digest = "" };
            }

            if (request.VolumeOperation is KeptVolume.List or KeptVolume.Export or KeptVolume.Erase)
            {
                var keptDigest = await ServeKeptAsync(session, request);
                return session.Progress with { Digest = keptDigest };
            }

            var volume = (await client.GetAsync(new(PersistentVolume.Resource, null, request.Volume!), session.Stop))
                .As<PersistentVolume>();
            var path = directories.PathOf(volume);
            var digest = request.VolumeOperation switch
            {
                TransferSocket.Probe => "",
                TransferSocket.Import => await ImportAsync(session, path, volume),

                // A backup or a move would make the old data look current.
                _ when directories.StalenessOf(volume) is { } staleness => throw new IOException(staleness),
                _ when !Directory.Exists(path) => throw new IOException(
                    $"the directory {path} does not exist; start a pod that mounts the claim, or restore a backup"),
                TransferSocket.Export =>
                    await ExportAsync(session, path, request.VolumeSubPath ?? ".", directories.Root),
                TransferSocket.ExportMoment => await ExportMomentAsync(session, path, writers.Of(volume)),
                TransferSocket.Digest => await DigestAsync(session, path),
                _ => throw new IOException($"unknown operation {request.VolumeOperation}; upgrade the agent"),
            };
            return session.Progress with
            {
                Digest = digest,
                Loss = session.Loss,
                Missed = session.Missed.Summary,
                HasMissedPause = session.Missed.HasMissedPause,
            };
        }
        catch (Exception failure)
        {
            // Whatever the error, the leader must get it.
            return session.Progress with { Error = failure.Message };
        }
    }

    private async Task<string> ServeKeptAsync(Session session, SessionRequest request)
    {
        var volumes = directories.Kept;
        if (request.VolumeOperation == KeptVolume.List)
        {
            using var list = new MemoryStream(KeptVolumes.Serialize(volumes.List()));
            await session.Channel.SendArchiveAsync(list, session.Stop);
            return "";
        }

        var kept = volumes.Get(request.Volume!);
        if (request.VolumeOperation == KeptVolume.Erase)
        {
            await Task.Run(() => volumes.Erase(kept), session.Stop);
            return "";
        }

        var digest = await ExportAsync(session, volumes.PathOf(kept), ".");

        // Throws if an erasure has begun meanwhile, which has taken files from the archive.
        volumes.Get(kept.Id);
        return digest;
    }

    private static bool ExportsResult(SessionRequest request) =>
        request.VolumeOperation is TaskResult.Export or TaskResult.ExportRun;

    private async Task ServeResultsAsync(Session session, SessionRequest request)
    {
        if (ExportsResult(request))
        {
            var result = results.Find(request.Namespace, request.Volume!)
                ?? throw new IOException("the result has expired or was deleted");
            await StreamPipe.RunAsync(output => OnThreadAsync(() =>
            {
                ResultArchiver.Write(result, request.VolumeOperation == TaskResult.ExportRun, output, session.Advance);
                return "";
            }), input => session.Channel.SendArchiveAsync(input, session.Stop));
            return;
        }

        if (request.VolumeOperation == TaskResult.List)
        {
            var all = results.List(request.Namespace);
            var incomplete = all.Where(result => results.IsIncomplete(request.Namespace, result))
                .Select(result => $"{TaskResult.IncompletePrefix}{result}");
            var ids = string.Join('\n', all.Select(result => $"{result}").Concat(incomplete));
            using var lines = new MemoryStream(Encoding.ASCII.GetBytes(ids));
            await session.Channel.SendArchiveAsync(lines, session.Stop);
            return;
        }

        foreach (var result in results.Stored(request.Namespace).Where(one => $"{one.JobUid}" == request.Volume))
        {
            await Task.Run(() => results.Delete(request.Namespace, result), session.Stop);
        }
    }

    private static async Task<string> ExportAsync(
        Session session, string volume, string subPath, string? staging = null)
    {
        using var directory = VolumeArchiver.OpenBelow(volume, subPath);
        var path = $"/proc/self/fd/{directory.DangerousGetHandle()}";
        return await SendArchiveAsync(session, path,
            tar => VolumeArchiver.Write(path, tar, session.Advance, root: volume, session.Missed, staging));
    }

    private async Task<string> ExportMomentAsync(Session session, string volume, IVolumeWriters ownWriters)
    {
        using var directory = VolumeArchiver.OpenBelow(volume, ".");
        return await SendArchiveAsync(session, volume, tar =>
        {
            using var staging = new StagingArea(directories.Root);
            var archiver = new MomentArchiver((int)directory.DangerousGetHandle(), tar, staging, session.Advance);
            return archiver.Write(ownWriters, session.Missed);
        });
    }

    /// <param name="write">Writes a tar archive, and returns its digest.</param>
    private static async Task<string> SendArchiveAsync(Session session, string path, Func<Stream, string> write)
    {
        var digest = "";

        // The leader chooses the size of an upload's parts from it, before the first one.
        session.TotalBytes = await Task.Run(() => DiskUsage.Of(path), session.Stop);
        await session.Channel.SendAsync(session.Progress, session.Stop);
        await StreamPipe.RunAsync(async output => digest = await OnThreadAsync(() =>
        {
            using var gzip = new GZipStream(output, CompressionLevel.Fastest, leaveOpen: true);
            return write(gzip);
        }), input => session.Channel.SendArchiveAsync(input, session.Stop));
        return digest;
    }

    // The directory appears only once it is complete and durable, and an existing one is never overwritten.
    private async Task<string> ImportAsync(Session session, string path, PersistentVolume volume)
    {
        // The session of a lost leader may not have noticed yet.
        _imports.GetValueOrDefault(path)?.Abort();
        await Poll.UntilAsync(() => _imports.TryAdd(path, session.Socket), ReportInterval, time, session.Stop);
        var partial = VolumeDirectories.StagingOf(path).Partial;
        var isAmended = false;
        try
        {
            await StreamPipe.RunAsync(
                output => session.Channel.ReceiveArchiveAsync(output, session.Stop),
                input => OnThreadAsync(() => Unpack(input)));
            if (isAmended) return await OnThreadAsync(() => MomentArchiver.DigestOf(path, session.Advance));
            return await DigestAsync(session, path);
        }
        finally
        {
            _imports.TryRemove(path, out _);
        }

        string Unpack(Stream input)
        {
            RecursiveDelete.Delete(partial);
            try
            {
                directories.SecureRoot();
                Directory.CreateDirectory(partial);
                if (VolumeDirectories.HasQuota(volume)) ProjectQuota.Assign(partial);
                using var writer = new LayerWriter(partial)
                {
                    IsVolume = true,

                    // Counted here, because root is exempt from the quota on ext4.
                    CapacityBytes = ProjectQuota.IsAssigned(partial)
                        ? Quantity.Parse(volume.Spec.Capacity!["storage"]).Value : null,
                };
                using var gzip = new GZipStream(input, CompressionMode.Decompress, leaveOpen: true);
                writer.Write(new LayerReader(gzip));
                session.Loss = writer.FirstLoss;
                isAmended = writer.IsAmended;
                input.CopyTo(Stream.Null);
                FileSyscalls.SyncFileSystemOf(partial);
                session.Stop.ThrowIfCancellationRequested();
                if (!Directory.Exists(path)) AtomicFile.PublishDirectory(partial, path);
                return path;
            }
            finally
            {
                RecursiveDelete.Delete(partial);
            }
        }
    }

    private static Task<string> DigestAsync(Session session, string path) =>
        OnThreadAsync(() => VolumeArchiver.Write(path, Stream.Null, session.Advance));

    // A copy blocks for minutes, which would starve the thread pool.
    internal static Task<string> OnThreadAsync(Func<string> work) =>
        Task.Factory.StartNew(work, CancellationToken.None, TaskCreationOptions.LongRunning, TaskScheduler.Default);

    private sealed record Session(WebSocket Socket, CancellationToken Stop)
    {
        private long _doneBytes;

        public TransferSocket Channel { get; } = new(Socket);

        public long TotalBytes { get; set; }

        public string? Loss { get; set; }

        public MissedFiles Missed { get; } = new();

        public TransferReport Progress => new(_doneBytes, TotalBytes);

        public void Advance(int count)
        {
            Stop.ThrowIfCancellationRequested();
            _doneBytes += count;
        }
    }
}
