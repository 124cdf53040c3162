using System.Text.RegularExpressions;

namespace ControlPlane.Apps.Settings;

/// <summary>The syntax of an app's name, which is the prefix of its objects' names.</summary>
internal static partial class AppName
{
    /// <summary>What <see cref="IsValid"/> accepts, for messages.</summary>
    public const string Rule = "at most 32 lowercase letters, digits and hyphens, starting with a letter";

    public static bool IsValid(string name) => Syntax().IsMatch(name);

    /// <summary>Returns <c>my-shop</c> for the directory <c>My Shop</c>. The result may still be invalid.</summary>
    public static string OfDirectory(string directory) =>
        OtherCharacters().Replace(Path.GetFileName(directory).ToLowerInvariant(), "-").Trim('-');

    [GeneratedRegex(@"^[a-z]([a-z0-9-]{0,30}[a-z0-9])?\z")]
    private static partial Regex Syntax();

    [GeneratedRegex("[^a-z0-9]+")]
    private static partial Regex OtherCharacters();
}
