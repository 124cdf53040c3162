using System.Text.Json.Nodes;
using ControlPlane.Apps.Settings;
using ControlPlane.Apps.Versions;
using ControlPlane.Builds.Recipes;
using ControlPlane.Databases.Engines;
using ControlPlane.Databases.Objects;

namespace ControlPlane.Cli.Apps;

/// <summary>Finds the data that an app stores in its container, and words the lines that keep it.</summary>
/// <param name="config">The app's base64 values by name.</param>
internal sealed class LostFiles(Project project, AppVersion app, JsonObject config)
{
    private const string DataPath = "/data";

    // Images declare these to keep scratch files out of their layers.
    private static readonly string[] ScratchPaths = ["/tmp", "/var/tmp", "/run", "/var/run", "/var/log", "/var/cache"];

    private readonly List<string> _losses = [];
    private readonly List<string> _paths = [];
    private readonly List<string> _steps = [];
    private bool _addsRelease;

    /// <summary>The paths that the image declares with <c>VOLUME</c>.</summary>
    public IReadOnlyList<string> ImageVolumes { get; init; } = [];

    public string WorkingDirectory { get; init; } = "/app";

    private List<string> Mounted =>
    [
        .. app.LongRunning.SelectMany(process => app.Settings.Of(process).Volumes)
            .Select(volume => volume.MountPath!.TrimEnd('/')),
    ];

    private bool HasServer
    {
        get
        {
            var url = DatabaseCredentials.Decode(config.Text(DatabaseEngine.Postgres.Variable));
            var isServer = url != "" && !url.Contains("sqlite") && !url.StartsWith("file:", StringComparison.Ordinal);
            return isServer || app.Settings.FindDatabase(DatabaseEngine.Postgres) is not null;
        }
    }

    /// <summary>Returns the lines of one warning, or none. Call it once.</summary>
    public List<string> Describe()
    {
        foreach (var path in ImageVolumes.Where(path => path != "/" && !ScratchPaths.Any(one => IsIn(path, one))))
        {
            if (!IsKept(path)) Add($"the image's volume {path}", path);
        }

        if (LocalFiles.FindDjangoSettings(project) is { } settings) AddDjango(settings);
        else if (LocalFiles.FindRailsStorage(project, HasServer) is { } file) AddRails(file);
        else if (!HasServer && Mounted.Count + _paths.Count == 0) AddSqlite();
        if (_losses.Count == 0) return [];
        return
        [
            $"warning: each release or restart erases {string.Join(", and ", _losses)}. To keep the data:",
            .. AppfileLines(),
            .. _steps,
        ];
    }

    private static bool IsIn(string path, string directory) =>
        $"{path}/".StartsWith($"{directory}/", StringComparison.Ordinal);

    // A mount below the path shows that the user has chosen what to keep.
    private bool IsKept(string path) => Mounted.Exists(mount => IsIn(path, mount) || IsIn(mount, path));

    private void Add(string loss, string path)
    {
        _losses.Add(loss);
        if (!IsKept(path) && !_paths.Contains(path)) _paths.Add(path);
    }

    private void AddDjango(string file)
    {
        var settings = project.Read(file);
        var usesServer = HasServer && ((string[])["DATABASE_URL", "dj_database_url", "env.db", "backends.postgres"])
            .Any(settings.Contains);
        var losesRows = !usesServer && LocalFiles.HasDjangoDefaultDatabase(settings);
        var losesUploads = Mounted.Count == 0 && LocalFiles.HasDjangoUploads(project, settings);
        if (!losesRows && !losesUploads)
        {
            if (!HasServer && Mounted.Count + _paths.Count == 0) AddSqlite();
            return;
        }

        // The directory is missing on a developer's host and in the build, where the defaults stay.
        var path = Mounted.Concat(_paths).FirstOrDefault(IsPlain) ?? DataPath;
        Add(losesRows ? "the SQLite database and any uploads" : "the uploads", path);
        _steps.AddRange([$"  Append to {file}:", "    import os", $"    if os.path.isdir('{path}'):"]);
        if (losesRows) _steps.Add($"        DATABASES['default']['NAME'] = '{path}/db.sqlite3'");
        if (Mounted.Count == 0 || !settings.Contains("MEDIA_ROOT")) _steps.Add($"        MEDIA_ROOT = '{path}/media'");
        _addsRelease = losesRows && _paths.Contains(path) && !app.Processes.ContainsKey(Procfile.Release);
        if (_addsRelease) _steps.AddRange(["  Append to Procfile:", "    release: python3 manage.py migrate"]);
    }

    private void AddRails(string file)
    {
        var path = $"{WorkingDirectory.TrimEnd('/')}/storage";
        if (!IsKept(path) && !_paths.Contains(path)) Add($"{path}, where {file} puts the app's data", path);
    }

    private void AddSqlite()
    {
        if (LocalFiles.FindSqlite(project) is not { } file) return;
        Add($"the embedded database that {file} names, if the app writes to it", DataPath);
        _steps.Add($"  Then make the app open its database in {DataPath}.");
    }

    private static bool IsPlain(string path) =>
        path != "" && path.All(letter => char.IsAsciiLetterOrDigit(letter) || "/._-".Contains(letter));

    private IEnumerable<string> AppfileLines()
    {
        if (_paths.Count == 0) yield break;
        var names = app.Settings.Volumes.Select(volume => volume.Name).ToHashSet();
        var entries = string.Join(", ", _paths.Select(path =>
            $"{NameFor(path, names)}: {{path: {(IsPlain(path) ? path : JsonValue.Create(path).ToJsonString())}}}"));
        var processes = app.Processes.Keys.Concat(_addsRelease ? [Procfile.Release] : Array.Empty<string>())
            .Concat(app.Settings.Schedules.Select(schedule => schedule.Name)).Union([ProcessSettings.Run]);
        var verb = app.Settings.IsSet(ProcessSettings.Section) ? "Merge into" : "Append to";
        yield return $"  {verb} {Appfile.FileName}:";
        yield return $"    {ProcessSettings.Section}:";
        foreach (var process in processes) yield return $"      {process}: {{volumes: {{{entries}}}}}";
    }

    private static string NameFor(string path, HashSet<string> taken)
    {
        var stem = AppName.OfDirectory(path);
        if (!AppName.IsValid(stem)) stem = "data";
        var name = stem;
        for (var number = 2; !taken.Add(name); number++) name = $"{stem}-{number}";
        return name;
    }
}
