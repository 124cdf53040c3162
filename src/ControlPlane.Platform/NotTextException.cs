namespace ControlPlane.Platform;

/// <summary>A user's file is in a legacy encoding, or is no text at all.</summary>
internal sealed class NotTextException(string name, int line) : IOException($"{name}:{line}: {Problem}; {Remedy}")
{
    public const string Problem = "not UTF-8 text";
    public const string Remedy = "save the file as UTF-8";

    /// <summary>Counted from 1.</summary>
    public int Line { get; } = line;

    /// <summary>Names the first line of <paramref name="text"/> that has the invalid character.</summary>
    public static NotTextException At(char invalid, string text, string name) =>
        new(name, text.AsSpan(0, text.IndexOf(invalid)).Count('\n') + 1);
}
