using System.CommandLine;
using ControlPlane.Applying;

namespace ControlPlane.Cli.Objects;

/// <summary>What an apply is asked to do.</summary>
/// <param name="SetName">The set whose obsolete members to delete, or null for no prune.</param>
internal sealed record ApplySettings(ApplyMode Mode, string? SetName = null, bool PrunesData = false);

/// <summary>The flags that <c>apply</c> and <c>diff</c> share.</summary>
internal sealed class ApplyOptions
{
    private readonly Option<bool> _serverSide = new("--server-side")
    {
        Description = "Merge on the server, which tracks the owner of each field and reports conflicts",
    };

    private readonly Option<bool> _force = new("--force-conflicts")
    {
        Description = "With --server-side, take over fields that other managers own",
    };

    private readonly Option<string?> _manager = new("--field-manager")
    {
        Description = "The name under which the applied fields are owned; by default the name that kubectl uses",
        HelpName = "NAME",
    };

    private readonly Option<bool> _prune = new("--prune")
    {
        Description = "Delete what earlier applies of the --applyset wrote, and the files no longer define",
    };

    private readonly Option<string?> _set = new("--applyset")
    {
        Description = "With --prune, the name of this set of files in the namespace",
        HelpName = "NAME",
    };

    private readonly Option<bool> _pruneData = new("--prune-data")
    {
        Description = "With --prune, also delete namespaces, CRDs, volumes, databases, claims and their owners",
    };

    public void AddTo(Command command)
    {
        foreach (var option in (Option[])[_serverSide, _force, _manager, _prune, _set, _pruneData]) command.Add(option);
    }

    /// <exception cref="InputException">The flags contradict each other.</exception>
    public ApplySettings Read(ParseResult parsed)
    {
        var mode = new ApplyMode(parsed.GetValue(_serverSide), parsed.GetValue(_force), parsed.GetValue(_manager));
        if (mode is { ForceConflicts: true, IsServerSide: false })
        {
            throw new InputException("--force-conflicts applies only to server-side apply: add --server-side");
        }

        var name = parsed.GetValue(_set);
        var prunesData = parsed.GetValue(_pruneData);
        if (!parsed.GetValue(_prune))
        {
            if (name is null && !prunesData) return new(mode);
            throw new InputException($"{(prunesData ? _pruneData.Name : _set.Name)} requires --prune");
        }

        if (name is null) throw new InputException("--prune needs a name for these files: add --applyset NAME");
        if (name is [] or ['-', ..] or [.., '-'] || name.Length > 63
            || !name.All(letter => char.IsAsciiLetterLower(letter) || char.IsAsciiDigit(letter) || letter == '-'))
        {
            throw new InputException(
                $"--applyset: \"{name}\" is invalid; use up to 63 lowercase letters, digits and inner hyphens");
        }

        return new(mode, name, prunesData);
    }
}
