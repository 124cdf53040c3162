namespace ControlPlane.Backups.Storage;

/// <summary>A directory or an S3 prefix, with what is needed to open it.</summary>
internal sealed record BackupLocation
{
    private readonly string _text;
    private readonly S3Location? _s3;

    /// <param name="text">A directory, or <c>s3://BUCKET/PREFIX</c>.</param>
    /// <param name="variables">Returns the <c>AWS_*</c> variables. Defaults to the environment.</param>
    /// <exception cref="InputException">The location is invalid, or a variable is missing or invalid.</exception>
    public BackupLocation(string text, Func<string, string?>? variables = null)
    {
        _s3 = S3Location.Parse(text, variables ?? Environment.GetEnvironmentVariable);
        _text = _s3 is null ? Path.TrimEndingDirectorySeparator(Path.GetFullPath(text)) : text.TrimEnd('/');
    }

    public bool IsS3 => _s3 is not null;

    /// <summary>Whether what it opens rejects every write and deletion.</summary>
    public bool IsReadOnly { get; init; }

    /// <param name="directory">Relative to the location, without a final slash.</param>
    /// <param name="expectedBytes">See <see cref="S3Storage.ExpectedBytes"/>.</param>
    public IBackupStorage Open(string directory = "", Func<long>? expectedBytes = null)
    {
        IBackupStorage storage = _s3 is null
            ? new DirectoryStorage(Path.Join(_text, directory))
            : new S3Storage(_s3 with { Prefix = directory == "" ? _s3.Prefix : $"{_s3.Prefix}{directory}/" })
            {
                ExpectedBytes = expectedBytes,
            };
        return IsReadOnly ? new ReadOnlyStorage(storage) : storage;
    }

    /// <summary>Omits the credentials.</summary>
    public override string ToString() => _text;
}
