using System.CommandLine;
using System.Net;
using ControlPlane.Api.Quantities;
using ControlPlane.ApiServer.Hosting;
using ControlPlane.Cli;
using ControlPlane.Hosting;
using ControlPlane.Replica;
using ControlPlane.Server.Backups;
using ControlPlane.Server.Configuration;
using ControlPlane.Server.Hosting;
using ControlPlane.Server.Messages;
using ControlPlane.Server.Security;
using Microsoft.Extensions.Logging;

namespace ControlPlane.Commands.Daemons;

/// <summary><c>controlplane server</c>: runs one server of a cluster.</summary>
internal static class ServerCommand
{
    public static Command Create()
    {
        var command = new CommandWithExamples("server", "Run one server of a cluster (1, 3, 5 or 7 of them).",
            """
            controlplane server --name s1 --data s1                       # a single-server cluster
            controlplane server --name s1 --data s1 --listen 10.0.0.1:6443 --peer-listen 10.0.0.1:7000 \
              --initial-cluster s1=10.0.0.1:7000,s2=10.0.0.2:7000,s3=10.0.0.3:7000
            controlplane server --name s4 --data s4 --listen 10.0.0.4:6443 --peer-listen 10.0.0.4:7000 \
              --join s1=10.0.0.1:7000
            controlplane server --name s1 --data s1 --etcd-servers http://10.0.0.1:2379,http://10.0.0.2:2379
            controlplane server --config /etc/controlplane.yaml
            """);
        ServerFlags.Table.AddFlagsTo(command);
        command.SetAction((result, stop) => RunAsync(Settings.Read(result, ServerFlags.Table), stop));
        return command;
    }

    /// <exception cref="UsageException">A value is not a CIDR, or two ranges overlap.</exception>
    public static RangeSettings RangesOf(string? clusterCidr, string? nodeMaskSize, string? serviceRange)
    {
        var ranges = new RangeSettings(clusterCidr, nodeMaskSize, serviceRange);
        try
        {
            _ = ranges.ForNewCluster();
            return ranges;
        }
        catch (FormatException wrong)
        {
            throw new UsageException($"--{wrong.Message}");
        }
    }

    private static ServerSettings Read(Settings given)
    {
        var settings = new ServerSettings(
            given.Required(ServerFlags.Name),
            given.Required(ServerFlags.Data),
            Listen(given, ServerFlags.Listen)
                ?? Addresses.ParseListenAddress("127.0.0.1:6443", ServerFlags.Listen.Flag),
            given[ServerFlags.Advertise],
            given[ServerFlags.PeerListen],
            Members(given, ServerFlags.InitialCluster))
        {
            IsNewCluster = given[ServerFlags.InitialClusterState] is { } state && IsNew(state),
            RequiresExistingCluster = given[ServerFlags.InitialClusterState] == "existing",
            Join = Members(given, ServerFlags.Join),
            DashboardListen = Listen(given, ServerFlags.DashboardListen),
            AllowedOrigins = given[ServerFlags.AllowedOrigins] is { } origins
                ? Addresses.ParseOrigins(origins, ServerFlags.AllowedOrigins.Flag)
                : [],
            MesosListen = Listen(given, ServerFlags.MesosListen),
            EtcdListen = Listen(given, ServerFlags.EtcdListen),
            HasEtcdTls = ParseBool(given, ServerFlags.EtcdTls) ?? true,
            Etcd = EtcdSettings.WithLogin(
                EtcdSettings.Of(given[ServerFlags.EtcdServers], given[ServerFlags.EtcdPrefix],
                    given[ServerFlags.EtcdCaFile], given[ServerFlags.EtcdCertFile], given[ServerFlags.EtcdKeyFile]),
                given[ServerFlags.EtcdUser], given[ServerFlags.EtcdPasswordFile]),
            Backups = BackupSettings.Of(given[ServerFlags.BackupTo], given[ServerFlags.BackupRecipient],
                given[ServerFlags.BackupSchedule], given[ServerFlags.BackupRetention]),
            KeyFile = given[ServerFlags.KeyFile],
            Oidc = ServerFlags.Oidc.Read(given),
            QuotaBytes = Bytes(given, ServerFlags.Quota),
            RegistryQuotaBytes = Bytes(given, ServerFlags.RegistryQuota),
            RegistryNamespaceQuotaBytes = Bytes(given, ServerFlags.RegistryNamespaceQuota),
            PeerAdvertise = given[ServerFlags.PeerAdvertise],
            SnapshotEntries = Count(given, ServerFlags.SnapshotEntries),
            NodeLoss = NodeLossSettings.Of(given),
            Ranges = RangesOf(given[ServerFlags.ClusterCidr], given[ServerFlags.NodeMaskSize],
                given[ServerFlags.ServiceRange]),
            ElectionTimeout = given[ServerFlags.ElectionTimeout] is { } timeout ? ElectionTimeoutOf(timeout) : null,
            HistoryBytes = Bytes(given, ServerFlags.HistoryBytes),
            HistoryDuration = given[ServerFlags.History] is { } history
                ? Durations.Parse(history, ServerFlags.History.Flag)
                : null,
        };
        return Validate(EtcdSettings.Validate(settings));
    }

    private static async Task<int> RunAsync(Settings given, CancellationToken stop)
    {
        var log = LogSettings.Open(Console.Error, "server", setting => given[setting]);
        var settings = Read(given) with { Audit = AuditSettings.Open(given, log) };
        using var traces = TraceExport.Start("controlplane-server", log);
        await using var server = await ServerHost.StartAsync(settings, log, stop);
        // In a multi-server cluster, each server starts on a copy of `init`'s directory, whose kubeconfig lists all
        // servers.
        var kubeconfig = settings is { Join: null, Members: null or [_] }
            ? AdminKubeConfig.Refresh(Path.Combine(settings.DataDirectory, "kubeconfig"),
                settings.Advertise is { } advertised ? new($"https://{advertised}") : server.Url, server.Identity)
            : null;
        Console.Out.WriteLine($"Ready: {server.Url} in {ServerHost.SinceProcessStart().TotalSeconds:0.0} s");
        if (kubeconfig is not null) Console.Out.WriteLine($"export KUBECONFIG={kubeconfig}");
        if (server.NewDashboardLink("127.0.0.1") is { } login) Console.Out.WriteLine($"Dashboard: {login}");
        if (server.MesosUrl is { } mesos) Console.Out.WriteLine($"Mesos: {mesos}");
        if (server.EtcdUrl is { } etcd) EtcdEndpoint.Print(etcd, settings.DataDirectory, Console.Out);
        await server.RunUntilAsync(stop);
        log.LogInformation("stopping (Ctrl-C again to force)");
        return ExitCode.Success;
    }

    // An election can take twice this long, and must end before the waiting requests time out after 10 s.
    private static TimeSpan ElectionTimeoutOf(string text) =>
        Durations.Parse(text, ServerFlags.ElectionTimeout.Flag) is { TotalSeconds: >= 0.5 and <= 4 } timeout ? timeout
            : throw new UsageException($"--election-timeout: \"{text}\" is out of range; use a value from 500ms to 4s");

    private static bool IsNew(string text) => text switch
    {
        "new" => true,
        "existing" => false,
        _ => throw new UsageException($"--initial-cluster-state: \"{text}\" is neither new nor existing"),
    };

    private static IPEndPoint? Listen(Settings given, Setting setting) =>
        given[setting] is { } address ? Addresses.ParseListenAddress(address, setting.Flag) : null;

    private static bool? ParseBool(Settings given, Setting setting)
    {
        if (given[setting] is not { } text) return null;
        if (bool.TryParse(text, out var value)) return value;
        throw new UsageException($"{setting.Flag}: \"{text}\" is neither true nor false");
    }

    private static long? Count(Settings given, Setting setting)
    {
        if (given[setting] is not { } text) return null;
        if (long.TryParse(text, out var value) && value > 0) return value;
        throw new UsageException($"{setting.Flag}: \"{text}\" is not a positive integer");
    }

    private static long? Bytes(Settings given, Setting setting)
    {
        if (given[setting] is not { } text) return null;
        if (Quantity.TryParse(text, out var quantity) && quantity.Value > 0) return quantity.Value;
        throw new UsageException($"{setting.Flag}: \"{text}\" is not a positive number of bytes; "
            + "use a value such as 4Gi, 500Mi or 8000000000");
    }

    private static IReadOnlyList<PeerAddress>? Members(Settings given, Setting setting)
    {
        if (given[setting] is not { } text) return null;
        try
        {
            return PeerAddress.ParseList(text);
        }
        catch (FormatException wrong)
        {
            throw new UsageException($"{setting.Flag}: {wrong.Message}");
        }
    }

    private static ServerSettings Validate(ServerSettings settings)
    {
        if (settings is { KeyFile: not null, Etcd: not null })
        {
            throw new UsageException("--encryption-key-file has no effect with --etcd-servers; encrypt etcd's disks");
        }

        // With less, one large write would expire the watches that are keeping up.
        if (settings.HistoryBytes < 16 << 20)
        {
            throw new UsageException($"--history-bytes: {settings.HistoryBytes} is too small; use at least 16Mi");
        }

        if (settings is { HistoryBytes: not null, Etcd: not null })
        {
            throw new UsageException("--history-bytes has no effect with --etcd-servers; use --history");
        }

        if (settings is { ElectionTimeout: not null, Etcd: not null })
        {
            throw new UsageException("--election-timeout has no effect with --etcd-servers; pass it to etcd");
        }

        if (settings.IsNewCluster && settings.Members is null)
        {
            throw new UsageException(
                "--initial-cluster-state new requires --initial-cluster, which lists the members");
        }

        if (settings.Members is not null && settings.Join is not null)
        {
            throw new UsageException("--initial-cluster creates a cluster and --join joins one: specify only one");
        }

        if (settings.Join is not null && settings.PeerListen is null)
        {
            throw new UsageException("--peer-listen is required with --join: the other servers connect to it");
        }

        if (settings.Join is not null) RequireIdentity(settings);
        if (settings.Members is not { } members)
        {
            if (settings.Join is null && settings.PeerListen is { } open && (open.StartsWith(
                "0.0.0.0:", StringComparison.Ordinal) || open.StartsWith("[::]:", StringComparison.Ordinal)))
            {
                throw new UsageException($"peers cannot reach {open}: advertise an address with --initial-cluster "
                    + $"{settings.Name}=HOST:PORT in addition to --peer-listen");
            }

            return settings;
        }

        if (members.All(member => member.Name != settings.Name))
        {
            throw new UsageException($"--initial-cluster does not name this server, \"{settings.Name}\"; it "
                + $"names {string.Join(", ", members.Select(member => member.Name))}");
        }

        if (members.Count > 1 && settings.PeerListen is null)
        {
            throw new UsageException("--peer-listen is required when --initial-cluster names other servers");
        }

        if (members.Count > 1) RequireIdentity(settings);
        return settings;
    }

    private static void RequireIdentity(ServerSettings settings)
    {
        if (!PkiDirectory.ExistsIn(settings.DataDirectory))
        {
            throw new CommandException($"{settings.DataDirectory}/pki is missing: servers of one cluster share "
                + "one identity. Create it once with `controlplane init --data DIR`, and start each server on a copy.");
        }
    }
}
