namespace ControlPlane.Client.Yaml;

/// <summary>A manifest cannot be parsed. The message gives the position, the problem and the fix.</summary>
public sealed class ManifestException : Exception
{
    /// <summary>Creates the exception.</summary>
    /// <param name="file">The file name as the user gave it.</param>
    /// <param name="line">The 1-based line, or 0 for the whole file.</param>
    /// <param name="column">The 1-based column, or 0 for the whole line.</param>
    /// <param name="problem">The error, without a final period.</param>
    /// <param name="remedy">The suggested fix, without a final period.</param>
    public ManifestException(
        string file, long line, long column, string problem, string remedy, Exception? inner = null)
        : base($"{file}{(line > 0 ? $":{line}" : "")}{(column > 0 ? $":{column}" : "")}: {problem}; {remedy}", inner)
    {
        File = file;
        Line = line;
        Column = column;
    }

    public string File { get; }

    public long Line { get; }

    public long Column { get; }
}
