namespace ControlPlane.Databases.Engines;

/// <summary>The scripts that run and change PostgreSQL's members, each with the functions that it calls.</summary>
internal static class DatabaseMemberScripts
{
    public static string Start => Locked("recovery", "private", "data", "patroni", "member");

    public static string Probe => Join("member-probe");

    public static string PreStop => Join("patroni", "member-pre-stop");

    public static string Discard => Join("member-discard");

    public static string Switchover => Join("patroni", "switchover");

    public static string IsPrimary => Join("patroni", "is-primary");

    public static string Configure => Join("configure");

    public static string HasPatroni => Join("patroni", "has-patroni");

    public static string Build => Join("install", "patroni", "pack");

    public static string RecordCollations => Join("record");

    public static string Passwords => Join("passwords");

    public static string CanReload => Join("can-reload");

    public static string Reload => Join("reload");

    public static string RestartPending => Join("patroni", "restart-pending");

    public static string UpgradeExport => Locked("data", "private", "upgrade-export");

    public static string UpgradeImport => Locked("data", "private", "upgrade-import");

    private static string Locked(params string[] steps) => $"{DatabaseScripts.Read("lock")}\n{Join(steps)}";

    private static string Join(params string[] steps) => DatabaseEngine.Postgres.Script(steps);
}
