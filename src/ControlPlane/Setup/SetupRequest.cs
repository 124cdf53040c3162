using System.Net;
using ControlPlane.Agent;
using ControlPlane.Cli;
using ControlPlane.Commands.Installation;
using ControlPlane.Hosting;
using ControlPlane.Platform;
using ControlPlane.Server.Security;

namespace ControlPlane.Setup;

/// <summary>The flags of one run of <c>setup</c>. What is null is taken from the last run, or has a default.</summary>
internal sealed record SetupRequest(
    string? Join, string? TokenFile, string? Name, string? Address, bool IgnoresChecks, TimeSpan Timeout)
{
    private const string StartOver = "To start over, run `controlplane uninstall --delete-data`";

    /// <summary>Returns null if none was given, or if its file is gone and the host no longer needs it.</summary>
    public async Task<JoinToken?> ReadTokenAsync(SetupState? saved, Terminal terminal, CancellationToken stop)
    {
        try
        {
            var text = TokenFile switch
            {
                null => AgentFlags.Token.FromEnvironment,
                "-" => await Task.Run(terminal.In.ReadLine, stop).WaitAsync(stop) ?? "",
                _ => await File.ReadAllTextAsync(TokenFile, stop),
            };
            return text is null ? null : JoinToken.Parse(text.Trim());
        }
        catch (FileNotFoundException) when (saved?.HasCredentials == true)
        {
            return null;
        }
        catch (Exception unreadable) when (unreadable is IOException or UnauthorizedAccessException)
        {
            // The message would repeat the argument, which may be the token itself.
            var reason = unreadable is FileNotFoundException ? "it does not exist" : "it is not a readable file";
            throw new UserException($"cannot read the --token-file: {reason}. Name a file that has the token");
        }
    }

    /// <summary>Combines the flags with the last run's state. Changes nothing.</summary>
    /// <exception cref="UserException">They contradict what the host already is.</exception>
    public async Task<SetupState> ResolveAsync(SetupState? saved, JoinToken? token, CancellationToken stop)
    {
        if (saved is null) RequireUnusedHost();
        if (saved is { HasCredentials: true }) return Continue(saved, token);
        if (saved is { IsServer: true, IsRegistered: true })
        {
            throw new UserException($"{SetupState.ServerDirectory} has lost its keys. Restore them. {StartOver}");
        }

        var join = Join ?? saved?.Join;
        if (join is null && token is not null)
        {
            throw new InputException("a token needs --join URL; without both, `setup` creates a new cluster");
        }

        if (join is not null && token is null)
        {
            var other = Join is null ? $". {StartOver}" : "";
            throw new InputException($"joining {join} needs --token-file FILE. On a server, create the token with "
                + $"`controlplane token create`, or for a server with `--role server`{other}");
        }

        var name = Name ?? saved?.Name ?? AgentOptions.DefaultNodeName;
        var state = new SetupState(name, "", token?.IsForServer ?? true, join);
        var source = join is null ? HostAddresses.Default : await PortProbe.ReachApiAsync(state.JoinUrls, stop);
        var address = Address ?? saved?.Address ?? source;
        if (Address is null && IPAddress.IsLoopback(IPAddress.Parse(address)))
        {
            throw new UserException("this host has no address for other hosts; configure one, or set --node-ip");
        }

        return state with { Address = address };
    }

    private static void RequireUnusedHost()
    {
        var unit = ((string[])["server", "agent"]).Select(InstallCommand.UnitPathOf).FirstOrDefault(File.Exists);
        if (unit is not null)
        {
            throw new UserException($"{unit} was not written by `setup`. Keep managing this host with "
                + "`controlplane install`, or run `controlplane uninstall` first");
        }

        if (PkiDirectory.ExistsIn(SetupState.ServerDirectory) || SetupState.HasNodeCertificate || SetupState.HasStore)
        {
            throw new UserException(
                $"{SetupState.Root} has credentials or a store that are not from `setup`; move them away");
        }
    }

    private SetupState Continue(SetupState saved, JoinToken? token)
    {
        if (saved.IsServer && Join is not null && Join != saved.Join)
        {
            var origin = saved.Join is null ? "has created its own cluster" : $"has joined through {saved.Join}";
            throw new UserException($"--join {Join}: this host {origin}. To keep that, omit the flag. {StartOver}");
        }

        if (token is not null && token.IsForServer != saved.IsServer)
        {
            throw new UserException($"this host is a {(saved.IsServer ? "server" : "node")}, and the token is for "
                + $"the other role. {StartOver}");
        }

        // A node may switch to another server, since the one that it joined through can be removed.
        var wanted = saved with { Name = Name ?? saved.Name, Address = Address ?? saved.Address };
        if (wanted == saved || !saved.IsRegistered) return wanted with { Join = Join ?? saved.Join };
        throw new UserException($"the cluster knows this host as {saved.Name} at {saved.Address}; omit --name and "
            + $"--node-ip. {StartOver}");
    }
}
