namespace ControlPlane.Apps.Engines;

/// <summary>The scripts of a replicated PostgreSQL's members, each with the functions that it calls.</summary>
internal static class DatabaseMemberScripts
{
    public static string Start => $"{DatabaseScripts.Read("lock")}\n{Join("data", "patroni", "member")}";

    public static string Probe => Join("member-probe");

    public static string PreStop => Join("patroni", "member-pre-stop");

    public static string Discard => Join("member-discard");

    public static string Switchover => Join("patroni", "switchover");

    public static string IsPrimary => Join("patroni", "is-primary");

    public static string Configure => Join("configure");

    public static string HasPatroni => Join("patroni", "has-patroni");

    public static string Build => Join("install", "patroni", "pack");

    private static string Join(params string[] steps) =>
        string.Join('\n', steps.Select(DatabaseEngine.Postgres.Script));
}
