using System.Text.Json;
using System.Text.Json.Nodes;
using ControlPlane.Agent;
using ControlPlane.Client.Configuration;
using ControlPlane.Replica;
using ControlPlane.Replica.Offline;
using ControlPlane.Server.Security;

namespace ControlPlane.Cli.Installation;

/// <summary>
/// What <c>controlplane setup</c> has decided and done on this host, so that a later run continues it (ADR 187). It has
/// no secret.
/// </summary>
/// <param name="Name">Of both the node and the server.</param>
/// <param name="Join">The comma-separated URLs through which the host joins. Null on the cluster's first host.</param>
internal sealed record SetupState(string Name, string Address, bool IsServer, string? Join)
{
    public const string Root = "/var/lib/controlplane";
    public const string ServerDirectory = Root + "/server", AgentDirectory = Root + "/agent";
    public const string AdminKubeConfigPath = ServerDirectory + "/kubeconfig";
    public const string StoreDirectory = ServerDirectory + "/store";
    public const string MemberRecordPath = ServerDirectory + "/" + MemberRecord.FileName;
    public const string FilePath = Root + "/setup.json";
    public const string SnapshotPath = Root + "/pre-upgrade.snapshot";
    public const string PreviousSnapshotPath = SnapshotPath + ".previous";
    public const int ApiPort = 6443, PeerPort = 7000;

    private const string AgentKubeConfigPath = AgentDirectory + "/kubeconfig";

    public static bool Exists => File.Exists(FilePath);

    public static bool HasNodeCertificate => File.Exists(AgentKubeConfigPath);

    public static bool HasStore => Directory.Exists(StoreDirectory);

    /// <summary>The IDs of this host's member, from its store or else its record. Null if neither has them.</summary>
    public static MemberRecord? MemberIds =>
        StoppedMember.ReadIds(StoreDirectory)
        ?? (MemberRecord.Read(MemberRecordPath) is { Member: not null } record ? record : null);

    /// <summary>The server's <c>--join</c>. Null until it is a member, and on the first host.</summary>
    public string? Peers { get; init; }

    /// <summary>Where visitors reach the host, on a link or through NAT. Null if it has no second address.</summary>
    public string? PublicAddress { get; init; }

    /// <summary>Whether the API also listens on <see cref="PublicAddress"/>.</summary>
    public bool ListensPublicly { get; init; }

    /// <summary>A server's last address, until the cluster has recorded the new one. Else null.</summary>
    public string? MovedFrom { get; init; }

    /// <summary>The backup from which this host has created its cluster, or null.</summary>
    public string? Backup { get; init; }

    /// <summary>Whether the server's directory may hold only a part of <see cref="Backup"/>.</summary>
    public bool IsRestoring { get; init; }

    /// <summary>Whether the node was labeled. That happens once, so that an administrator can undo it.</summary>
    public bool HasIngressLabel { get; init; }

    /// <summary>When the agent's upgrade began, until the ingress proxy has been restarted too. Else null.</summary>
    public DateTimeOffset? IngressOutdatedSince { get; init; }

    /// <summary>What the server was last started with. Null before its first start.</summary>
    public StartedUnit? Server { get; init; }

    /// <summary>The version level of the server's last start, or 0 if that is unknown.</summary>
    public int ServerLevel { get; init; }

    /// <summary>What the agent was last started with. Null before its first start.</summary>
    public StartedUnit? Agent { get; init; }

    public Uri ApiUrl => ApiUrlOf(Address);

    public string PeerAddress => $"{Address}:{PeerPort}";

    public IReadOnlyList<Uri> JoinUrls => Join is null ? [] : ClientConfig.ForToken(Join, "").Servers;

    /// <summary>Whether the host belongs to a cluster, after which it needs no token and its role is fixed.</summary>
    public bool HasCredentials => IsServer ? PkiDirectory.ExistsIn(ServerDirectory) : HasNodeCertificate;

    /// <summary>Whether the cluster knows the host's name and address, after which the name is fixed.</summary>
    public bool IsRegistered => IsServer ? Peers is not null || Server is not null || HasStore : HasNodeCertificate;

    /// <summary>Whether its server has run in a cluster. Earlier releases wrote no record of that.</summary>
    public bool HasBeenMember => IsServer && (Agent is not null || File.Exists(MemberRecordPath));

    /// <summary>False on a host that was renumbered, and on a copy of the host.</summary>
    public bool HoldsAddress => ApiAddresses.Address(Address) is { } own && HostAddresses.LinkOf(own) is not null;

    /// <summary>Keeps this host's server from ever creating a cluster on an empty store (ADR 247).</summary>
    public static void RecordMembership()
    {
        if (!File.Exists(MemberRecordPath)) (MemberIds ?? MemberRecord.Unknown).Write(MemberRecordPath);
    }

    public static Uri ApiUrlOf(string address) => new($"https://{address}:{ApiPort}");

    /// <summary>Returns null if <c>setup</c> has not run on this host.</summary>
    /// <exception cref="UserException">The file is damaged.</exception>
    public static SetupState? Find()
    {
        if (!Exists) return null;
        try
        {
            var json = JsonNode.Parse(File.ReadAllText(FilePath));
            var name = json.TextOrNull("name") ?? throw new JsonException("It has no name.");
            return new(name, json.Text("address"), json.Flag("isServer") == true, json.TextOrNull("join"))
            {
                Peers = json.TextOrNull("peers"),
                PublicAddress = json.TextOrNull("publicAddress"),
                ListensPublicly = json.Flag("listensPublicly") == true,
                MovedFrom = json.TextOrNull("movedFrom"),
                Backup = json.TextOrNull("backup"),
                IsRestoring = json.Flag("isRestoring") == true,
                HasIngressLabel = json.Flag("hasIngressLabel") == true,
                IngressOutdatedSince = json?["ingressOutdatedSince"]?.GetValue<DateTimeOffset>(),
                Server = StartedUnit.Parse(json.Object("server")),
                ServerLevel = (int)(json.Number("serverLevel") ?? 0),
                Agent = StartedUnit.Parse(json.Object("agent")),
            };
        }
        catch (Exception damaged) when (damaged is JsonException or FormatException or InvalidOperationException)
        {
            throw new UserException($"{FilePath} is damaged: {damaged.Message} Correct it, or restore it");
        }
    }

    /// <summary>Returns what <c>setup --new-host</c> has set aside: the original's volumes and keys.</summary>
    public static string[] FindCopies() => Directory.GetDirectories(Root, "copy-????????-??????-???");

    /// <summary>Deletes the copies, the snapshots and the state. Call it after the daemons' data is deleted.</summary>
    public static void Delete()
    {
        string[] paths = [.. FindCopies(), SnapshotPath, PreviousSnapshotPath, FilePath];
        foreach (var path in paths.Where(Path.Exists)) AgentCleanup.Delete(path);
        foreach (var directory in (string[])[ServerDirectory, AgentDirectory, Root])
        {
            try
            {
                Directory.Delete(directory);
            }
            catch (IOException)
            {
                // It is missing, is a mount point, or has the user's files.
            }
        }
    }

    /// <summary>Writes the state durably, and returns it.</summary>
    public SetupState Save()
    {
        var json = new JsonObject
        {
            ["name"] = Name,
            ["address"] = Address,
            ["isServer"] = IsServer,
            ["join"] = Join,
            ["peers"] = Peers,
            ["publicAddress"] = PublicAddress,
            ["listensPublicly"] = ListensPublicly,
            ["movedFrom"] = MovedFrom,
            ["backup"] = Backup,
            ["isRestoring"] = IsRestoring,
            ["hasIngressLabel"] = HasIngressLabel,
            ["ingressOutdatedSince"] = IngressOutdatedSince,
            ["server"] = Server?.ToJson(),
            ["serverLevel"] = ServerLevel,
            ["agent"] = Agent?.ToJson(),
        };
        Directory.CreateDirectory(Root);
        AtomicFile.Write(FilePath, $"{json}\n", AtomicFile.WorldReadable, Durability.PowerLoss);
        return this;
    }
}

/// <summary>The SHA-256 hashes of what a daemon runs with.</summary>
/// <param name="Settings">Covers the unit and its environment file.</param>
internal sealed record StartedUnit(string Binary, string Settings)
{
    public static StartedUnit? Parse(JsonObject? json) =>
        json is null ? null : new(json.Text("binary"), json.Text("settings"));

    /// <summary>Differs from what any run wants. Saved before a restart, whose outcome may stay unknown.</summary>
    public StartedUnit AsUnknown() => this with { Settings = "" };

    public JsonObject ToJson() => new() { ["binary"] = Binary, ["settings"] = Settings };
}
