using ControlPlane.Terminals;

namespace ControlPlane.Following;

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
    public void Say(string who, string what, Color? color = null)
    {
        what = PrintableText.Of(what);
        var text = color is { } tint ? terminal.Paint(what, tint) : what;
        terminal.Out.WriteLine($"{Time()}  {Name(who)}  {text}");
        terminal.Out.Flush();
    }

    /// <summary>
    /// Prints a line of container output. On a terminal, long lines are truncated with a count of the omitted
    /// characters.
    /// </summary>
    public void Log(string who, string line)
    {
        var room = Math.Max(20, terminal.Width - _nameWidth - 32);
        if (terminal.HasColor && line.Length > room)
        {
            line = line[..room] + terminal.Paint($" ... {line.Length - room} more characters", Color.Gray);
        }

        terminal.Out.WriteLine($"{Time()}  {Name(who)}{terminal.Paint("|", Color.Gray)} {line}");
        terminal.Out.Flush();
    }

    /// <summary>Prints a standalone message.</summary>
    public void Close(string sentence, Color color)
    {
        terminal.Out.WriteLine(terminal.Paint(sentence, color));
        terminal.Out.Flush();
    }

    private string Time() => terminal.Paint($"{time.GetElapsedTime(_started).TotalSeconds,6:F1}s", Color.Gray);

    private string Name(string who)
    {
        _nameWidth = Math.Max(_nameWidth, Math.Min(who.Length + 1, NameWidthMax));
        return terminal.Paint(who.PadRight(_nameWidth), Color.Cyan);
    }
}
