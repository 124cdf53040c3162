namespace ControlPlane.Cli.Runtime.Follow;

/// <summary>
/// Formats the output of <c>--follow</c>: the elapsed time, the object and the message. Log lines are marked with a
/// bar.
/// </summary>
internal sealed class FollowPrinter(Terminal terminal, TimeProvider time)
{
    // Fits "job/" plus a typical generated name. The column grows for longer names, up to the maximum.
    private const int NameWidthMin = 12;
    private const int NameWidthMax = 40;

    private readonly long _started = time.GetTimestamp();
    private int _nameWidth = NameWidthMin;

    /// <summary>Prints a status message for an object.</summary>
    public void PrintStatus(string source, string message, Color? color = null)
    {
        PrintableText text = $"{message}";
        if (color is { } tint) text = terminal.Colorize(message, tint);
        terminal.Out.WriteLine($"{Time()}  {Name(source)}  {text}");
        terminal.Out.Flush();
    }

    /// <summary>
    /// Prints a line of container output, which is not escaped. On a terminal, long lines are truncated with a count of
    /// the omitted characters.
    /// </summary>
    public void Log(string source, string line)
    {
        var maxLength = Math.Max(20, terminal.Width - _nameWidth - 32);
        if (terminal.HasColor && line.Length > maxLength)
        {
            line = line[..maxLength] + terminal.Colorize($" ... {line.Length - maxLength} more characters", Color.Gray);
        }

        terminal.Out.Unescaped.WriteLine($"{Time()}  {Name(source)}{terminal.Colorize("|", Color.Gray)} {line}");
        terminal.Out.Flush();
    }

    /// <summary>Prints a standalone message.</summary>
    public void PrintMessage(string message, Color color)
    {
        terminal.Out.WriteLine(terminal.Colorize(message, color));
        terminal.Out.Flush();
    }

    private PrintableText Time() =>
        terminal.Colorize($"{time.GetElapsedTime(_started).TotalSeconds,6:F1}s", Color.Gray);

    private PrintableText Name(string source)
    {
        _nameWidth = Math.Max(_nameWidth, Math.Min(source.Length + 1, NameWidthMax));
        return terminal.Colorize(source.PadRight(_nameWidth), Color.Cyan);
    }
}
