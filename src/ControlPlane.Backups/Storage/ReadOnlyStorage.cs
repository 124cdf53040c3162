using ControlPlane.Api.Kinds.VolumeCopies;

namespace ControlPlane.Backups.Storage;

/// <summary>The storage as a held cluster sees it, whose original may still be using it.</summary>
internal sealed class ReadOnlyStorage(IBackupStorage storage) : IBackupStorage
{
    public Task WriteAsync(string name, Stream content, CancellationToken cancellationToken) =>
        Task.FromException(new IOException($"cannot write {name}: {ClusterHold.Message}"));

    public Task DeleteAsync(string name, CancellationToken cancellationToken) =>
        Task.FromException(new IOException($"cannot delete {name}: {ClusterHold.Message}"));

    public Task<(Stream Content, long SizeBytes)> ReadAsync(string name, CancellationToken cancellationToken) =>
        storage.ReadAsync(name, cancellationToken);

    public Task<List<(string Name, long SizeBytes)>> ListAsync(CancellationToken cancellationToken) =>
        storage.ListAsync(cancellationToken);

    public Task<List<string>> ListDirectoriesAsync(CancellationToken cancellationToken) =>
        storage.ListDirectoriesAsync(cancellationToken);

    public void Dispose() => storage.Dispose();
}
