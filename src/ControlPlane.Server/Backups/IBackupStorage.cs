using ControlPlane.Tooling.Messages;

namespace ControlPlane.Server.Backups;

/// <summary>A directory or S3 prefix that holds backups. Members throw <see cref="IOException"/>.</summary>
internal interface IBackupStorage : IDisposable
{
    /// <summary>Stores a stream. The name appears only once the content is complete and durable.</summary>
    Task WriteAsync(string name, Stream content, CancellationToken cancellationToken);

    Task<(Stream Content, long SizeBytes)> ReadAsync(string name, CancellationToken cancellationToken);

    /// <summary>Lists all files, in any order.</summary>
    Task<List<(string Name, long SizeBytes)>> ListAsync(CancellationToken cancellationToken);

    Task DeleteAsync(string name, CancellationToken cancellationToken);

    /// <param name="location">A directory, or <c>s3://BUCKET/PREFIX</c>.</param>
    /// <exception cref="UsageException">The location or the S3 environment is invalid.</exception>
    static IBackupStorage Open(string location) =>
        S3Location.Parse(location, Environment.GetEnvironmentVariable) is { } s3
            ? new S3Storage(s3)
            : new DirectoryStorage(location);
}
