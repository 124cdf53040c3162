using System.Diagnostics;
using ControlPlane.Agent.Linux;
using ControlPlane.Api.Wire;

namespace ControlPlane.Agent.Volumes.External;

/// <summary>Mounts an NFS export with the host's <c>mount.nfs</c>, which resolves names and picks a version.</summary>
internal sealed class NfsMounter(MountJournal journal, TimeProvider time) : IMounter
{
    // mount.nfs itself gives up after two minutes, with a better message.
    private static readonly TimeSpan MountTimeout = TimeSpan.FromMinutes(3);

    /// <summary>Returns the arguments of <c>mount</c>.</summary>
    /// <exception cref="IOException">The helper would take the server for an option.</exception>
    public static string[] ArgumentsOf(MountRequest request, string target)
    {
        var server = request.Nfs!.Server;
        if (server.StartsWith('-')) throw new IOException($"nfs.server is \"{server}\"; use a hostname or an address");

        // An IPv6 address needs brackets, because a colon separates the server from the path.
        if (server.Contains(':') && !server.StartsWith('[')) server = $"[{server}]";

        // With bg, the helper would report success before it has mounted anything.
        var options = request.MountOptions.Append("fg").Concat(request.IsReadOnly ? ["ro"] : []);
        return ["-t", "nfs", "-o", string.Join(',', options), $"{server}:{request.Nfs.Path}", target];
    }

    public async Task<bool> SetUpAsync(
        MountRequest request, Publication publication, CancellationToken cancellationToken)
    {
        var target = publication.Target;
        var arguments = ArgumentsOf(request, publication.Target);
        if (UserNamespace.IsRootless) throw new IOException("mounting NFS needs root; run the agent as root");
        journal.Save(publication);

        // An interrupted attempt, or a mount with a stale file handle.
        await TearDownAsync(target, cancellationToken);
        Directory.CreateDirectory(target);
        using var timeout = new CancellationTokenSource(MountTimeout, time);
        using var limit = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken, timeout.Token);
        try
        {
            var (_, _, error) = await Launcher.RunAsync(new ProcessStartInfo("mount", arguments), limit.Token);
            if (MountPaths.IsMounted(target)) return true;
            var remedy = File.Exists("/sbin/mount.nfs") ? "check the export" : "install mount.nfs on the node";
            throw new IOException($"mount {arguments[^2]}: {error.ReplaceLineEndings(" ").Trim()}; {remedy}");
        }
        catch (OperationCanceledException)
        {
            cancellationToken.ThrowIfCancellationRequested();
            throw new IOException($"mount {arguments[^2]} timed out; check that the node can reach the server");
        }
    }

    // A lazy unmount, because an ordinary one waits for a server that may be dead.
    public Task TearDownAsync(string target, CancellationToken cancellationToken) => MountPaths.RunBlockingAsync(
        () => _ = Native.Unmount(target, Native.UnmountDetach), cancellationToken);

    public async Task<VolumeUsage?> MeasureAsync(string target, CancellationToken cancellationToken)
    {
        var disk = new DriveInfo(target);
        VolumeUsage? usage = null;
        await MountPaths.RunBlockingAsync(
            () => usage = new()
            {
                Bytes = new(disk.TotalSize, disk.TotalSize - disk.TotalFreeSpace, disk.AvailableFreeSpace),
            },
            cancellationToken);
        return usage;
    }
}
