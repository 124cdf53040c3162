using System.Text.RegularExpressions;

namespace ControlPlane.Client;

/// <summary>The error for a malformed patch quotes the whole object, even a Secret, as in Kubernetes.</summary>
internal static partial class PatchError
{
    /// <summary>Returns an error message without such a quotation.</summary>
    public static string Shorten(string message) => Quotation().Replace(message, "");

    // The object is in braces, or in a string.
    [GeneratedRegex("""
        (\w+\ )?""\ is\ invalid:\ patch:\ Invalid\ value:\ (?>"(\\.|[^"\\])*" | \{
          (?>"(\\.|[^"\\])*" | [^"{}] | (?<open>\{) | (?<-open>\}))* \}):\x20
        """, RegexOptions.IgnorePatternWhitespace)]
    private static partial Regex Quotation();
}
