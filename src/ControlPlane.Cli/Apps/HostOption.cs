using System.CommandLine;

namespace ControlPlane.Cli.Apps;

/// <summary><c>--host</c>, which may be repeated or be a list.</summary>
internal sealed class HostOption : Option<string[]>
{
    public HostOption(string defaultHost) : base("--host")
    {
        HelpName = "HOST";
        Description = $"Replaces the first host name, or all if repeated (default: as last time, or {defaultHost})";
    }

    public string[] Get(ParseResult parsed) => Split(parsed.GetValue(this) ?? []);

    /// <summary>Splits lists, and converts names to the lowercase form that an Ingress needs.</summary>
    public static string[] Split(IEnumerable<string> given)
    {
        var hosts = given.SelectMany(list => list.ToLowerInvariant().Split(',', StringSplitOptions.TrimEntries))
            .ToArray();
        return hosts.Contains("") ? throw new InputException("a host is empty; give a name such as shop.example.com")
            : hosts;
    }
}
