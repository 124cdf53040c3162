using System.Net;
using ControlPlane.Agent;
using ControlPlane.Cli.Doctor;
using ControlPlane.Cli.Hosting;
using ControlPlane.Cli.Installation;
using ControlPlane.Cli.Runtime;
using ControlPlane.Client.Configuration;
using ControlPlane.Server.Security;

namespace ControlPlane.Cli.Setup;

/// <summary>The flags of one run of <c>setup</c>. What is null is taken from the last run, or has a default.</summary>
internal sealed record SetupRequest(
    string? Join, string? TokenFile, string? Name, string? Address, bool IgnoresChecks, TimeSpan Timeout)
{
    /// <summary>The value that removes a public address or name.</summary>
    public const string None = "none";

    private const string StartOver = "To start over, run `controlplane uninstall --delete-data`";

    public RestoreRequest? Restore { get; init; }

    public bool ReplacesServer { get; init; }

    public bool IsNewHost { get; init; }

    /// <summary>Whether an upgrade may affect existing work.</summary>
    public bool AcceptsChanges { get; init; }

    /// <summary>The URLs of <see cref="Join"/>.</summary>
    public IReadOnlyList<Uri> JoinUrls => Join is null ? [] : ClientConfig.ForToken(Join, "").Servers;

    public string? PublicAddress { get; init; }

    public string? PublicName { get; init; }

    public bool? HasPublicApi { get; init; }

    public string? Encryption { get; init; }

    public string? FloatingAddress { get; init; }

    /// <summary>Returns null if none was given, or if its file is gone and the host no longer needs it.</summary>
    public async Task<JoinToken?> ReadTokenAsync(SetupState? saved, Terminal terminal, CancellationToken stop)
    {
        try
        {
            var text = TokenFile switch
            {
                null => AgentFlags.Token.FromEnvironment,
                "-" => await BoundedInput.ReadLineAsync(terminal.In, stop) ?? "",
                _ => await Task.Run(() => BoundedInput.ReadText(TokenFile), stop).WaitAsync(stop),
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
    public async Task<SetupState> ResolveAsync(
        SetupState? saved, JoinToken? token, Terminal terminal, CancellationToken stop)
    {
        if (ReplacesServer && saved is not { IsServer: true, IsRegistered: true })
        {
            throw new InputException("--replace-server: this host has no server from `setup`; omit the flag");
        }

        if (saved is null) RequireUnusedHost();
        var choice = new AddressChoice(HostAddresses.All(), terminal);
        var regainsKeys = ReplacesServer && (Restore is not null || (token is not null && Join is not null));
        if (saved is { HasCredentials: true } || regainsKeys) return WithPublicFlags(Continue(saved!, token, choice));
        if (saved is { IsServer: true, IsRegistered: true, IsRestoring: false })
        {
            throw new UserException($"{SetupState.ServerDirectory} has lost its keys. Restore them, or add "
                + $"--replace-server, --join URL and --token-file FILE with a server token. {StartOver}");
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
        var (address, reason) = (Address ?? saved?.Address) switch
        {
            { } given => (given, Address is null ? "an earlier run chose it" : "--node-ip names it"),
            null when join is not null => (source, "this host reaches the server from it"),
            null => await choice.ChooseFirstAsync(source, stop),
        };
        if (Address is null && IPAddress.IsLoopback(IPAddress.Parse(address)))
        {
            throw new UserException("this host has no address for other hosts; configure one, or set --node-ip");
        }

        terminal.Out.WriteLine($"Inside address, for the other hosts: {address}, because {reason}");
        return WithPublicFlags(state with
        {
            Address = address,
            PublicAddress = saved?.PublicAddress ?? choice.OutsideOf(address),
            ListensPublicly = saved?.ListensPublicly ?? false,
            Backup = saved?.Backup,
            IsRestoring = saved?.IsRestoring ?? false,
        });
    }

    private SetupState WithPublicFlags(SetupState host)
    {
        if (!host.IsServer && (PublicName is not null || Encryption is not null || HasPublicApi is not null))
        {
            throw new InputException("this host is a node; give --public-name, --public-api and --pod-encryption "
                + "to a server");
        }

        if (!host.IsServer && FloatingAddress is not null)
        {
            throw new InputException("this host is a node; give --floating-address to a server");
        }

        var outside = PublicAddress ?? host.PublicAddress;
        if (outside == None || outside == host.Address) outside = null;
        if (HasPublicApi == true && outside is null && !AddressChoice.IsPublic(host.Address))
        {
            throw new InputException("--public-api: this host's public address is unknown; add --public-address");
        }

        // Behind NAT, the API's own listener gets the connections.
        var listens = outside is not null && (HasPublicApi ?? host.ListensPublicly);
        if (listens && (HasPublicApi is not null || PublicAddress is not null)) listens = HostChecks.IsOwn(outside!);
        return host with { PublicAddress = outside, ListensPublicly = listens };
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

    private SetupState Continue(SetupState saved, JoinToken? token, AddressChoice choice)
    {
        // With these flags, it only helps to find the others.
        if (saved.IsServer && Join is not null && Join != saved.Join && Address is null && !ReplacesServer)
        {
            var origin = saved.Join is null ? "has created its own cluster" : $"has joined through {saved.Join}";
            throw new UserException($"--join {Join}: this host {origin}. Omit the flag: a server finds the others of "
                + "its cluster by itself, and cannot take its data to another cluster");
        }

        if (token is not null && token.IsForServer != saved.IsServer)
        {
            throw new UserException($"this host is a {(saved.IsServer ? "server" : "node")}, and the token is for "
                + $"the other role. To keep its role, omit the token. {StartOver}");
        }

        if (saved.IsRegistered && Name is not null && Name != saved.Name)
        {
            throw new UserException($"--name {Name}: the cluster knows this host as {saved.Name}; omit the flag");
        }

        // A node may switch to another server, since the one that it joined through can be removed.
        var wanted = saved with { Name = Name ?? saved.Name, Join = saved.IsServer ? saved.Join : Join ?? saved.Join };
        if (Address is null || Address == saved.Address) return wanted;
        return wanted with
        {
            Address = Address,
            MovedFrom = saved is { IsServer: true, IsRegistered: true } ? saved.MovedFrom ?? saved.Address : null,
            PublicAddress = saved.PublicAddress ?? choice.OutsideOf(Address),
        };
    }
}
