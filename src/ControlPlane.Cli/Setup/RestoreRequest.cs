using System.CommandLine;

namespace ControlPlane.Cli.Setup;

/// <summary>The flags of <c>setup --restore</c>.</summary>
internal sealed record RestoreRequest(string Backup, string Identity, bool HoldsSchedules)
{
    public bool HoldsCluster { get; init; }

    /// <summary>Whether it comes with <c>--replace-server</c>.</summary>
    public bool ReplacesServer { get; init; }

    /// <summary>Adds the flags, and returns their reader, which returns null without them.</summary>
    public static Func<ParseResult, RestoreRequest?> AddTo(Command command)
    {
        var backup = new Option<string?>("--restore")
        {
            Description = "Create the cluster from a location's last backup, or from a file of `backup list`.",
            HelpName = "BACKUP",
        };
        var identity = new Option<string?>("--identity")
        {
            Description = "File with the private key for --restore.",
            HelpName = "FILE",
        };
        var hold = new Option<bool>("--hold-schedules") { Hidden = true };
        var holdAll = new Option<bool>("--hold") { Hidden = true };
        foreach (var option in (Option[])[backup, identity, hold, holdAll]) command.Add(option);
        return parsed => (parsed.GetValue(backup), parsed.GetValue(identity), parsed.GetValue(hold)) switch
        {
            (null, null, false) when !parsed.GetValue(holdAll) => null,
            (null or "", _, _) => throw new InputException("--restore must name a backup, or its location"),
            (_, null, _) => throw new InputException("--restore needs --identity FILE, the key from `backup keygen`"),
            ({ } file, { } key, var holds) => new RestoreRequest(file, key, holds)
            {
                HoldsCluster = parsed.GetValue(holdAll),
            },
        };
    }
}
