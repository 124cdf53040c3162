namespace ControlPlane.Backups.Storage;

/// <summary>Stores backups in a directory, which several servers may share.</summary>
internal sealed class DirectoryStorage(string directory) : IBackupStorage
{
    private const string PartialSuffix = ".controlplane-partial";

    public async Task WriteAsync(string name, Stream content, CancellationToken cancellationToken)
    {
        AtomicFile.CreateDirectory(directory);

        // Left by a server that crashed.
        foreach (var file in new DirectoryInfo(directory).GetFiles($"*{PartialSuffix}"))
        {
            if (file.LastWriteTimeUtc < TimeProvider.System.GetUtcNow().AddHours(-1)) file.Delete();
        }

        var partial = Path.Combine(directory, $"{Guid.NewGuid():n}{PartialSuffix}");
        try
        {
            await using (var file = File.Create(partial)) await content.CopyToAsync(file, cancellationToken);
            AtomicFile.Publish(partial, Path.Combine(directory, name), Durability.PowerLoss);
        }
        finally
        {
            File.Delete(partial);
        }
    }

    public Task<(Stream Content, long SizeBytes)> ReadAsync(string name, CancellationToken cancellationToken)
    {
        Stream file = File.OpenRead(Path.Combine(directory, name));
        return Task.FromResult((file, file.CanSeek ? file.Length : 0));
    }

    public Task<List<(string Name, long SizeBytes)>> ListAsync(CancellationToken cancellationToken) =>
        Task.FromResult(new DirectoryInfo(directory).GetFiles().Select(file => (file.Name, file.Length)).ToList());

    public Task<List<string>> ListDirectoriesAsync(CancellationToken cancellationToken)
    {
        try
        {
            return Task.FromResult(new DirectoryInfo(directory).GetDirectories().Select(one => one.Name).ToList());
        }
        catch (DirectoryNotFoundException)
        {
            return Task.FromResult<List<string>>([]);
        }
    }

    public Task DeleteAsync(string name, CancellationToken cancellationToken)
    {
        File.Delete(Path.Combine(directory, name));
        return Task.CompletedTask;
    }

    public void Dispose()
    {
    }
}
