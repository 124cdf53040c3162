using ControlPlane.Api.Kinds.DatabaseServers;

namespace ControlPlane.Databases.Engines;

/// <summary>
/// What differs between the databases that an app can declare. Its scripts run in <c>sh -e</c>, in the volume's
/// root. They call the server's own programs and no entry point, so that any image with those programs works (ADR 174).
/// </summary>
internal sealed record DatabaseEngine
{
    /// <summary>The directory of the volume that <see cref="Backup"/> fills with the content of a new volume.</summary>
    public const string SnapshotDirectory = "snapshot";

    /// <summary>The scripts repeat this and <see cref="SnapshotDirectory"/>.</summary>
    public const string MountPath = "/data";

    /// <summary>Has the script of <c>archive_command</c>. The leader ships the WAL of pods with it (ADR 202).</summary>
    public const string ArchiveVariable = "CONTROLPLANE_WAL_ARCHIVE";

    // The user nobody. initdb needs an entry in /etc/passwd, and the UID of postgres differs between images.
    public const int UserId = 65534;

    public static DatabaseEngine Postgres { get; } = new()
    {
        Name = "postgres",
        Variable = "DATABASE_URL",
        PasswordVariable = "PGPASSWORD",
        Revision = 6,
        Port = 5432,
        VersionMin = DatabaseSyntax.PostgresVersionMin,
        VersionExample = 17,
        DefaultSize = "10Gi",
        Environment =
        [
            ("PGDATA", $"{MountPath}/pgdata"), ("PGHOST", "/tmp"), ("PGUSER", "app"), ("PGDATABASE", "app"),
            ("ADMIN_USER", "controlplane"),
        ],
    };

    public static DatabaseEngine Redis { get; } = new()
    {
        Name = "redis",
        Variable = "REDIS_URL",
        PasswordVariable = "REDISCLI_AUTH",
        Revision = 3,
        Port = 6379,
        VersionMin = DatabaseSyntax.RedisVersionMin,
        VersionExample = 8,
        DefaultSize = "1Gi",
    };

    public static IReadOnlyList<DatabaseEngine> All { get; } = [Postgres, Redis];

    /// <summary>The key in <c>Appfile.yaml</c>, and the name of the official image.</summary>
    public required string Name { get; init; }

    /// <summary>The app's variable that gets the URL, by default.</summary>
    public required string Variable { get; init; }

    public required string PasswordVariable { get; init; }

    /// <summary>Of the scripts in its pod template. A test pins their hash to it.</summary>
    public required int Revision { get; init; }

    public required int Port { get; init; }

    public required int VersionMin { get; init; }

    public required int VersionExample { get; init; }

    public required string DefaultSize { get; init; }

    public IReadOnlyList<(string Name, string Value)> Environment { get; init; } = [];

    public string Start => this == Postgres
        ? $"{DatabaseScripts.Read("lock")}\n{Script("recovery", "private", "data", "start")}"
        : $"{DatabaseScripts.Read("lock")}\n{Script("start")}";

    /// <summary>Tries an image and parameters without the data. It is no part of the pod template.</summary>
    public string Check => this == Postgres ? Script("private", "data", "patroni", "check") : Script("check");

    public string? PreStop => DatabaseScripts.Find($"{Name}-pre-stop");

    public string Probe => Script("probe");

    public string Backup => Script("backup");

    /// <summary>Every client writes its own version, so a change restarts databases whose clients differ.</summary>
    public static string Archive => WithPrelude(DatabaseScripts.Read("postgres-archive"));

    public static string BackupCleanup => DatabaseScripts.Read("backup-cleanup");

    /// <summary>Joins the files <c>Scripts/ENGINE-STEP.sh</c>, whose first lines describe their arguments.</summary>
    public string Script(params string[] steps)
    {
        var script = string.Join('\n', steps.Select(Read));
        if (this != Postgres) return script;
        if (script.Contains("check_collations")) script = $"{Read("collations")}\n{script}";
        if (script.Contains("_extensions ")) script = $"{Read("extensions")}\n{script}";
        return $"{Read("session")}\n{script}";

        string Read(string step) => DatabaseScripts.Read($"{Name}-{step}");
    }

    public static string WithPrelude(string script) => $"{DatabaseScripts.Read("prelude")}\n{script}";

    public static string[] CommandOf(string script, params IEnumerable<string> arguments) =>
        ["/bin/sh", "-ec", WithPrelude(script), "sh", .. arguments];
}
