using System.Text;

namespace ControlPlane.Tooling.Messages;

/// <summary>
/// Escapes control characters in object data for terminal output. Otherwise anyone who can write an object could inject
/// escape sequences that retitle, clear or type into the reader's terminal.
/// </summary>
internal static class PrintableText
{
    /// <summary>
    /// Escapes control characters as kubectl does, such as <c>^[</c> for ESC. Newlines and tabs are kept.
    /// </summary>
    public static string Of(string text)
    {
        if (!text.AsSpan().ContainsAnyInRange('\0', '\x1f') && !text.AsSpan().ContainsAnyInRange('\x7f', '\x9f'))
        {
            return text;
        }

        var printable = new StringBuilder(text.Length + 8);
        foreach (var character in text)
        {
            if (!char.IsControl(character) || character is '\n' or '\t') printable.Append(character);
            else if (character < 0x20) printable.Append('^').Append((char)(character + '@'));
            else printable.Append($"\\x{(int)character:x2}");
        }

        return printable.ToString();
    }
}
