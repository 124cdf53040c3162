namespace ControlPlane.Cli.Runtime;

/// <summary>Prints each distinct server warning once, as kubectl does.</summary>
internal sealed class WarningPrinter(TerminalWriter output)
{
    private readonly Lock _lock = new();
    private readonly HashSet<string> _printed = [];

    /// <summary>Suppresses warnings that the user has already seen in another form.</summary>
    public bool IsMuted { get; set; }

    public void Print(string text)
    {
        lock (_lock)
        {
            if (!IsMuted && _printed.Add(text)) output.WriteLine($"Warning: {text}");
        }
    }
}
