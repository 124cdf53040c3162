using System.CommandLine;
using ControlPlane.Replica;
using ControlPlane.Replica.Offline;

namespace ControlPlane.Cli.Backups;

/// <summary>The server that a restore creates.</summary>
internal sealed record RestoreTarget(
    string Data, string Name, IReadOnlyList<PeerAddress> Members, string Token, bool IsDryRun)
{
    public string Store => Path.Combine(Data, "store");

    public bool HoldsSchedules { get; init; }

    /// <summary>Whether even a restore in place waits for <c>backup resume</c>.</summary>
    public bool HoldsCluster { get; init; }

    /// <summary>Whether it is restored on the host of the original's only server, which is stopped.</summary>
    public bool ReplacesServer { get; init; }

    /// <summary>Whether to omit the advice on how to start the server.</summary>
    public bool IsStartedByCaller { get; init; }
}

/// <summary>The options shared by <c>snapshot restore</c> and <c>backup restore</c>.</summary>
internal sealed class RestoreOptions
{
    private readonly Option<string> _data = new("--data")
    {
        Description = "Data directory of the new server; its store must be empty",
        HelpName = "DIR",
        Required = true,
    };

    private readonly Option<string> _name = new("--name")
    {
        Description = "Name of the new server in --initial-cluster",
        HelpName = "NAME",
        Required = true,
    };

    private readonly Option<string> _cluster = new("--initial-cluster")
    {
        Description = "All servers of the new cluster; must be identical on each",
        HelpName = "NAME=HOST:PORT,…",
        Required = true,
    };

    private readonly Option<string> _token = new("--cluster-token")
    {
        Description = "Any string; distinguishes clusters restored from the same file with the same names",
        HelpName = "TEXT",
        DefaultValueFactory = _ => "",
    };

    private readonly Option<bool> _dryRun = new("--dry-run") { Description = "Validate without writing anything" };

    private readonly Option<bool> _hold = new("--hold-schedules") { Hidden = true };
    private readonly Option<bool> _holdCluster = new("--hold") { Hidden = true };

    public static RestoreOptions AddTo(Command command)
    {
        var all = new RestoreOptions();
        Option[] options = [all._data, all._name, all._cluster, all._token, all._hold, all._holdCluster, all._dryRun];
        foreach (var option in options) command.Add(option);
        return all;
    }

    /// <exception cref="InputException">The member list is invalid or lacks this server.</exception>
    /// <exception cref="UserException">The store is not empty.</exception>
    public RestoreTarget Read(ParseResult parsed)
    {
        try
        {
            var target = new RestoreTarget(parsed.GetValue(_data)!, parsed.GetValue(_name)!,
                PeerAddress.ParseList(parsed.GetValue(_cluster)!), parsed.GetValue(_token)!, parsed.GetValue(_dryRun))
            {
                HoldsSchedules = parsed.GetValue(_hold),
                HoldsCluster = parsed.GetValue(_holdCluster),
            };
            if (target.Members.All(member => member.Name != target.Name))
            {
                throw new InputException($"--initial-cluster does not name this server, \"{target.Name}\"; "
                    + $"it names {string.Join(", ", target.Members.Select(member => member.Name))}");
            }

            RestorePlan.CheckEmpty(target.Store);
            return target;
        }
        catch (FormatException wrong)
        {
            throw new InputException($"--initial-cluster: {wrong.Message}");
        }
        catch (UnusableDataDirectoryException full)
        {
            throw new UserException(full.Message);
        }
    }
}
