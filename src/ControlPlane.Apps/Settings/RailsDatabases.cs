using ControlPlane.Databases.Engines;

namespace ControlPlane.Apps.Settings;

/// <summary>Finds the databases that Rails 8 generates for its cache, job queue and Action Cable.</summary>
internal static class RailsDatabases
{
    private const int FileBytesMax = 1 << 20;

    private static readonly string[] Names = ["cache", "queue", "cable"];

    /// <param name="settings">Its PostgreSQL entry, if any, is modified.</param>
    public static void AddTo(AppSettings settings, string directory)
    {
        var postgres = settings.Databases.FirstOrDefault(one => one.Engine == DatabaseEngine.Postgres);
        var file = new FileInfo(Path.Combine(directory, "config", "database.yml"));
        if (postgres is null || file is not { Exists: true, LinkTarget: null, Length: > 0 and < FileBytesMax }) return;

        // The file is an ERB template, which a YAML parser rejects.
        var production = File.ReadLines(file.FullName).Select(line => line.Split('#')[0].TrimEnd())
            .SkipWhile(line => line != "production:").Skip(1).TakeWhile(line => line is "" or [' ', ..])
            .Select(line => line.TrimStart()).ToList();

        // Such a database has a place already.
        if (production.Exists(line => line.Split(':')[0] is "url" or "host" || line.Contains("sqlite3"))) return;
        var found = Array.FindAll(Names, name => production.Contains($"{name}:"));
        if (found.Length > 0) postgres.Document.SetTexts(DatabaseSettings.DetectedKey, found);
    }
}
