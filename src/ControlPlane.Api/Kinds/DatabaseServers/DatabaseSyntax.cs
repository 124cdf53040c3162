namespace ControlPlane.Api.Kinds.DatabaseServers;

/// <summary>
/// The rules that a DatabaseServer and an Appfile share. The names reach SQL and the shell, so their syntax is narrow.
/// Each method returns null for a valid value.
/// </summary>
internal static class DatabaseSyntax
{
    public const int NamesMax = 50, ParametersMax = 100, PostgresVersionMin = 14, RedisVersionMin = 7;

    private const int StemLengthMax = 32, ValueLengthMax = 1000;

    // Durability, replication, the archive, logins and the scripts depend on these.
    private static readonly string[] ReservedParameters =
    [
        "fsync", "full_page_writes", "wal_level", "wal_log_hints", "wal_sync_method", "wal_keep_size", "hot_standby",
        "max_wal_senders", "max_replication_slots", "max_slot_wal_keep_size", "wal_sender_timeout", "restore_command",
        "wal_retrieve_retry_interval", "listen_addresses", "port", "cluster_name", "password_encryption", "hba_file",
        "ident_file", "config_file", "external_pid_file", "logging_collector", "update_process_title",
        "zero_damaged_pages", "superuser_reserved_connections", "promote_trigger_file",
    ];

    private static readonly string[] ReservedPrefixes =
    [
        "archive_", "recovery_", "synchronous_", "primary_", "wal_receiver_", "unix_socket_", "ssl", "data_", "ignore_",
        "include",
    ];

    /// <summary>Returns a valid name without its engine, which takes the place of an app's name.</summary>
    public static string StemOf(string name) => name[..name.LastIndexOf('-')];

    public static string? NameProblem(string name, string engine)
    {
        var isValid = name.EndsWith($"-{engine}", StringComparison.Ordinal) && AppProblem(StemOf(name)) is null;
        return isValid ? null : $"must be up to {StemLengthMax} lowercase letters, digits and hyphens, and then "
            + $"-{engine}, such as orders-{engine}";
    }

    public static string? AppProblem(string name) =>
        IsName(name, StemLengthMax, "-") && name[^1] != '-' ? null : "must be the name of an app, such as shop";

    public static string? ExtensionProblem(string name) =>
        IsName(name, 63, "_-") ? null : "must be the name of an extension, such as citext";

    public static string? ExtraProblem(string name) =>
        IsName(name, 40, "") ? null : "must be up to 40 lowercase letters and digits, such as cache";

    public static string? ParameterProblem(string name, string value)
    {
        if (!IsName(name, 100, "_.")) return "must be named in lowercase, such as work_mem";
        if (ReservedParameters.Contains(name)
            || ReservedPrefixes.Any(prefix => name.StartsWith(prefix, StringComparison.Ordinal)))
        {
            return "is reserved, because durability, backups or failover depend on it; remove it";
        }

        // Patroni would silently use its default instead.
        if (name == "max_connections" && !(int.TryParse(value, out var count) && count >= 25))
        {
            return "must be an integer of 25 or more";
        }

        var isOneLine = value.Length <= ValueLengthMax && !value.Any(char.IsControl);
        return isOneLine ? null : $"must be one line of at most {ValueLengthMax} characters";
    }

    private static bool IsName(string name, int lengthMax, string punctuation) =>
        name is [>= 'a' and <= 'z', ..] && name.Length <= lengthMax
        && name.All(one => char.IsAsciiLetterLower(one) || char.IsAsciiDigit(one) || punctuation.Contains(one));
}
