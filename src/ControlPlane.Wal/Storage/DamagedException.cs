namespace ControlPlane.Wal.Storage;

/// <summary>
/// Thrown when acknowledged data on disk is corrupt or missing. Nothing was changed. The member must not rejoin the
/// cluster until an operator intervenes.
/// </summary>
public sealed class DamagedException(string file, long offset, string problem, string advice)
    : Exception($"{file}, offset {offset}: {problem}. {advice}")
{
    /// <summary>The file's full path.</summary>
    public string File { get; } = file;

    /// <summary>The position in the file, in bytes.</summary>
    public long Offset { get; } = offset;

    /// <summary>A description of the corruption.</summary>
    public string Problem { get; } = problem;

    /// <summary>The next step for an operator.</summary>
    public string Advice { get; } = advice;
}
