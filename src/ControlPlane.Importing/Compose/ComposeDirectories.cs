using ControlPlane.Importing.Sources;
using static ControlPlane.Importing.Pods.ManifestParts;

namespace ControlPlane.Importing.Compose;

/// <summary>Decides which mounted directories of a project hold data, and which claim replaces each.</summary>
internal sealed class ComposeDirectories
{
    // Leaves room for the hash.
    private const int PrefixLengthMax = 45;

    private readonly Dictionary<string, string> _claimByPath = [];
    private readonly string _file;
    private readonly string? _home;

    /// <param name="homes">See <see cref="ComposeIncludes.Homes"/>.</param>
    public ComposeDirectories(
        string file, List<SourceField> services, ComposeVariables variables, Dictionary<string, string> homes)
    {
        _file = file;
        _home = variables["HOME"];
        foreach (var service in services)
        {
            foreach (var volume in service["volumes"].Items)
            {
                if (variables.IsIncomplete(volume.IsObject ? volume["source"] : volume)) continue;
                if (WritableBindOf(volume) is not var (source, target)) continue;

                // An included service keeps the claim that it gets if its file is imported alone.
                var own = Normalize(source);
                if (homes.TryGetValue(service.Name, out var home) && source is ['.', ..] && !source.Contains('\0'))
                {
                    own = Normalize(LocalPath.Relative(home, SourceFiles.Beside(file, source)));
                }

                if (!HoldsData(service, own, source, target)) continue;

                // Many projects have a ./data, so the name has the service. It must not change between releases.
                var claim = $"{NameFor($"{service.Name}-{own}", PrefixLengthMax)}-{HashOf(own)}";
                _claimByPath.TryAdd(Normalize(source), claim);
            }
        }
    }

    /// <summary>Returns the claim of the outermost data directory that has a path, or null.</summary>
    public (string Claim, string? SubPath)? Find(string source, string target)
    {
        if (IsFile(source, target)) return null;
        var parts = Normalize(source).Split('/');
        for (var count = 1; count <= parts.Length; count++)
        {
            if (!_claimByPath.TryGetValue(string.Join('/', parts[..count]), out var claim)) continue;
            return (claim, count == parts.Length ? null : string.Join('/', parts[count..]));
        }

        return null;
    }

    /// <summary>Returns whether a directory on this host has more than Git's placeholders.</summary>
    public bool HasContent(string source)
    {
        var directory = LocalPathOf(source);
        try
        {
            return Directory.Exists(directory) && Directory.EnumerateFileSystemEntries(directory)
                .Any(entry => !SourceFiles.IsPlaceholder(LocalPath.NameOf(entry)));
        }
        catch (UnauthorizedAccessException)
        {
            // A database has made it private.
            return true;
        }
    }

    private static (string Source, string Target)? WritableBindOf(SourceField volume)
    {
        if (!volume.IsObject)
        {
            if (volume.Required.Split(':') is not [['.' or '~', ..] path, ['/', ..] target, .. var rest]) return null;
            return rest.Any(options => options.Split(',').Contains("ro")) ? null : (path, target);
        }

        var source = volume["source"].Text ?? "";
        var isRelative = source is ['.' or '~', ..] || (volume["type"].Text == "bind" && source is not ['/', ..]);
        return isRelative && volume["read_only"].Flag != true ? (source, volume["target"].Required) : null;
    }

    // A claim over the app's own code would keep its first version through every update.
    private bool HoldsData(SourceField service, string ownPath, string source, string target)
    {
        var containsProject = ownPath.Split('/')[^1] is "" or ".." or "~";
        return !containsProject && !IsFile(source, target) && !(service["build"].Exists && HasContent(source));
    }

    // Of a missing path, only the names show that: nginx.conf and Caddyfile, but not conf.d, .cache or 16.2.
    private bool IsFile(string source, string target)
    {
        var local = LocalPathOf(source);
        if (LocalPath.Exists(local)) return !Directory.Exists(local);
        return HasFileName(source) && HasFileName(target);

        static bool HasFileName(string path) => SlashPath.NameOf(path) is var name
            && (name is ".env" or [>= 'A' and <= 'Z', .., 'f', 'i', 'l', 'e']
                || name.TrimStart('.').Split('.') is [_, .., [> '9', _, ..]]);
    }

    private string LocalPathOf(string source)
    {
        var path = Normalize(source);
        return path is ['~', '/', ..] && _home is not null ? _home + path[1..] : SourceFiles.Beside(_file, path);
    }

    private static string Normalize(string source)
    {
        var parts = new List<string>();
        foreach (var part in source.Split('/', '\\'))
        {
            if (part == ".." && parts is [.., not (".." or "~")]) parts.RemoveAt(parts.Count - 1);
            else if (part is not ("" or ".")) parts.Add(part);
        }

        return string.Join('/', parts);
    }
}
