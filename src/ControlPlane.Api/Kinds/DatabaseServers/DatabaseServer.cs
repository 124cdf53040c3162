using System.Collections.Immutable;
using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;
using ControlPlane.Api.Facts;
using ControlPlane.Api.Resources;
using ControlPlane.Api.Rules;
using ControlPlane.Api.Views;

namespace ControlPlane.Api.Kinds.DatabaseServers;

/// <summary>A PostgreSQL or Redis with its volumes, password and backups. Its name ends in its engine.</summary>
[OwnKind("databaseservers",
    Columns = ["Status", "Version", "Primary", "Members", "Last Backup", "Age", "Message"])]
internal sealed record DatabaseServer : IResource<DatabaseServer>
{
    public static ResourceDescriptor Resource { get; } = ResourceFacts.Of("controlplane.dev", "v1", "databaseservers");

    public static JsonTypeInfo<DatabaseServer> TypeInfo =>
        field ??= KindJson.TypeInfo<DatabaseServer>(new DatabaseServerJson());

    public ObjectMeta Metadata { get; init => field = value ?? new(); } = new();

    public DatabaseServerSpec Spec { get; init => field = value ?? new(); } = new();

    public DatabaseServerStatus Status { get; init => field = value ?? new(); } = new();

    static DatabaseServer IResource<DatabaseServer>.Read(ResourceObject item) =>
        WrittenSpec.Read<DatabaseServer>(item, new DatabaseServerRules());
}

/// <summary>The settings of a database.</summary>
internal sealed record DatabaseServerSpec
{
    /// <summary>The value of <see cref="Backup"/> that turns backups off.</summary>
    public const string NoBackup = "never";

    private const string QuantitySchema = "io.k8s.apimachinery.pkg.api.resource.Quantity";

    /// <summary>The server to run. Immutable.</summary>
    [Field(OneOf = ["postgres", "redis"])]
    public string Engine { get; init => field = value ?? ""; } = "";

    /// <summary>The major version. Existing data changes its version only through an Upgrade request.</summary>
    public int Version { get; init; }

    /// <summary>An image with that version. Defaults to ENGINE:VERSION.</summary>
    public string? Image { get; init; }

    /// <summary>The size of each claim, which can grow. Defaults to 10Gi for PostgreSQL, and 1Gi for Redis.</summary>
    [Field(Schema = QuantitySchema)]
    public string? Size { get; init; }

    /// <summary>The CPU request of each pod. Defaults to 50m.</summary>
    [Field(Schema = QuantitySchema)]
    public string? Cpu { get; init; }

    /// <summary>The memory request and limit of each pod. Defaults to a request of 128Mi without a limit.</summary>
    [Field(Schema = QuantitySchema)]
    public string? Memory { get; init; }

    /// <summary>
    /// The schedule of backups as a cron expression in UTC, or never. Defaults to 0 3 * * *, or @every 1h for Redis.
    /// </summary>
    public string? Backup { get; init; }

    /// <summary>For PostgreSQL: 1, or 3 for failover, which needs three nodes and an image with Patroni.</summary>
    public int? Replicas { get; init; }

    /// <summary>For PostgreSQL: the extensions to create.</summary>
    public ImmutableArray<string> Extensions { get; init => field = value.IsDefault ? [] : value; } = [];

    /// <summary>For PostgreSQL: whether the role app is a superuser.</summary>
    public bool? Superuser { get; init; }

    /// <summary>For PostgreSQL: the scheme of the URL. Defaults to postgresql.</summary>
    [Field(OneOf = ["postgres", "postgresql"])]
    public string? Scheme { get; init; }

    /// <summary>For PostgreSQL: further databases in the server. The entry cache creates app_cache.</summary>
    public ImmutableArray<string> Extra { get; init => field = value.IsDefault ? [] : value; } = [];

    /// <summary>For PostgreSQL: its settings by name. A change can restart the server.</summary>
    public ImmutableDictionary<string, string>? Parameters { get; init; }

    /// <summary>The image plus Patroni, as built by a deploy. Read when replicas or image change.</summary>
    public string? PatroniImage { get; init; }

    /// <summary>The apps and pods of the namespace that may connect.</summary>
    public ImmutableArray<DatabaseClient> Clients { get; init => field = value.IsDefault ? [] : value; } = [];

    /// <summary>With Delete, the claims and the password are deleted three days after this object.</summary>
    [Field(OneOf = ["Delete", "Retain"])]
    public string? DeletionPolicy { get; init; }

    /// <summary>An operation to run once.</summary>
    public DatabaseRequest? Request { get; init; }

    /// <summary>The backup that gives the database its first data. It is not read once there has been any.</summary>
    public DatabaseSource? Source { get; init; }
}

/// <summary>A backup of a database with the same engine and major version.</summary>
internal sealed record DatabaseSource
{
    /// <summary>A VolumeBackup, CLAIM.at-latest or CLAIM.at-TIME. The last two may end in .HISTORY.</summary>
    public string Backup { get; init => field = value ?? ""; } = "";

    /// <summary>The backup's namespace. Defaults to the database's.</summary>
    public string? BackupNamespace { get; init; }
}

/// <summary>Pods that may connect. Exactly one field is set.</summary>
internal sealed record DatabaseClient
{
    /// <summary>The name of an app.</summary>
    public string? App { get; init; }

    /// <summary>The labels of pods. An empty selector matches all pods of the namespace.</summary>
    [Field(Schema = "io.k8s.apimachinery.pkg.apis.meta.v1.LabelSelector")]
    public LabelSelectorSpec? PodSelector { get; init; }
}

[JsonSerializable(typeof(DatabaseServer))]
internal sealed partial class DatabaseServerJson : JsonSerializerContext;
