using ControlPlane.Cli.Membership;
using ControlPlane.Cli.Runtime;
using ControlPlane.Replica.Offline;

namespace ControlPlane.Cli.Backups;

/// <summary>
/// Downloads a snapshot atomically: writes a temporary file, fsyncs and verifies it, and then renames it into place.
/// </summary>
internal static class SnapshotDownload
{
    /// <exception cref="UserException">
    /// The download is incomplete or cannot be written. An existing file is left untouched.
    /// </exception>
    public static async Task<SnapshotReport> SaveAsync(
        Cluster cluster, Terminal terminal, string path, CancellationToken cancellationToken)
    {
        var full = Path.GetFullPath(path);
        var temporary = full + ".part";
        try
        {
            await ProgressIndicator.ShowAsync(terminal, "saving", FetchAsync(cluster, temporary, cancellationToken),
                bytes: () => (new FileInfo(temporary) is { Exists: true } part ? part.Length : 0, 0));
            return SnapshotFile.VerifyAndRename(temporary, full);
        }
        catch (InvalidDataException cut)
        {
            throw new UserException($"the downloaded snapshot is incomplete; try again: {cut.Message}");
        }
        catch (UnauthorizedAccessException rejected)
        {
            throw new UserException($"cannot write {path}: {rejected.Message}");
        }
        catch (DirectoryNotFoundException missing)
        {
            throw new UserException($"cannot write {path}: {missing.Message}");
        }
        finally
        {
            File.Delete(temporary);
        }
    }

    private static async Task<long> FetchAsync(Cluster cluster, string path, CancellationToken cancellationToken)
    {
        // The snapshot contains Secrets, so create the file with mode 0600.
        var options = new FileStreamOptions { Mode = FileMode.Create, Access = FileAccess.Write };
        if (!OperatingSystem.IsWindows()) options.UnixCreateMode = AtomicFile.OwnerOnly;
        await using var file = new FileStream(path, options);
        using var response = await cluster.Connection.SendAsync(HttpMethod.Get,
            MemberApi.Root + "snapshot", accept: "application/octet-stream", cancellationToken: cancellationToken);
        await using var body = await response.Content.ReadAsStreamAsync(cancellationToken);
        await body.CopyToAsync(file, cancellationToken);
        file.Flush(flushToDisk: true);
        return file.Length;
    }
}
