namespace ControlPlane.Backups.Storage;

/// <summary>A directory or S3 prefix that holds backups. Members throw <see cref="IOException"/>.</summary>
internal interface IBackupStorage : IDisposable
{
    /// <summary>Stores a stream. The name appears only once the content is complete and durable.</summary>
    Task WriteAsync(string name, Stream content, CancellationToken cancellationToken);

    Task<(Stream Content, long SizeBytes)> ReadAsync(string name, CancellationToken cancellationToken);

    /// <summary>Lists all files, in any order.</summary>
    Task<List<(string Name, long SizeBytes)>> ListAsync(CancellationToken cancellationToken);

    /// <summary>Lists the names of its subdirectories, in any order. Empty if it does not exist.</summary>
    Task<List<string>> ListDirectoriesAsync(CancellationToken cancellationToken);

    Task DeleteAsync(string name, CancellationToken cancellationToken);
}
