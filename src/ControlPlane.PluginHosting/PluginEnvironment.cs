using System.Text.RegularExpressions;

namespace ControlPlane.PluginHosting;

/// <summary>Selects the environment variables of a plug-in. The server's own may hold credentials.</summary>
internal static partial class PluginEnvironment
{
    /// <summary>Returns the variables that a plug-in inherits from the server's.</summary>
    public static Dictionary<string, string?> Inherited(IEnumerable<KeyValuePair<string, string?>> ofServer) =>
        ofServer.Where(pair => Harmless().IsMatch(pair.Key)
            // A proxy's URL may contain a password.
            || (Proxy().IsMatch(pair.Key) && pair.Value?.Contains('@') != true)).ToDictionary();

    /// <summary>Returns why users cannot set a variable, or null if they can.</summary>
    public static string? ProblemOf(string name)
    {
        if (!ValidName().IsMatch(name)) return "use letters, digits and underscores, and do not start with a digit";

        // The programs that switch the user run as root with the same environment.
        return Reserved().IsMatch(name) ? "the name is reserved; choose another" : null;
    }

    [GeneratedRegex(@"\A(PATH|LANG|LC_[A-Z]+|TZ|SSL_CERT_(FILE|DIR)|DOTNET_ROOT(_[A-Z0-9]+)?|DOTNET_ROLL_FORWARD)\z")]
    private static partial Regex Harmless();

    [GeneratedRegex(@"\A(HTTPS?|ALL|NO)_PROXY\z", RegexOptions.IgnoreCase)]
    private static partial Regex Proxy();

    [GeneratedRegex(@"\A[A-Za-z_][A-Za-z0-9_]*\z")]
    private static partial Regex ValidName();

    [GeneratedRegex(@"\A(LD_|LIBMOUNT_|CONTROLPLANE_PLUGIN_|(HOME|TMPDIR|GCONV_PATH|LOCPATH|BASH_ENV|ENV)\z)")]
    private static partial Regex Reserved();
}
