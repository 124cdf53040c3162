using System.Text.Json.Nodes;
using ControlPlane.Agent.Linux;

namespace ControlPlane.Agent.Volumes;

/// <summary>
/// Reference-counts the mount points, such as <c>/config</c>, that had to be created on the host. Each is removed when
/// the last container that uses it exits; removing it earlier would detach the others' mounts. The counts survive agent
/// restarts.
/// </summary>
internal sealed class MountPoints
{
    private readonly Lock _gate = new();
    private readonly string _path;
    private readonly Dictionary<string, HashSet<string>> _usersOf = new(StringComparer.Ordinal);

    /// <param name="data">The agent's data directory.</param>
    /// <param name="isLive">
    /// Returns whether a run is still alive. The mount points of dead runs are released immediately.
    /// </param>
    public MountPoints(string data, Func<string, bool> isLive)
    {
        _path = Path.Combine(data, "mount-points.json");
        if (!File.Exists(_path) || TryLoad() is not { } known) return;
        foreach (var (path, users) in known) _usersOf[path] = [.. users!.AsArray().Select(user => (string)user!)];
        var dead = _usersOf.Values.SelectMany(users => users).Distinct().Where(stem => !isLive(stem)).ToList();
        foreach (var stem in dead) Release(stem);
    }

    /// <summary>Creates and references the missing mount points of a run.</summary>
    /// <param name="stem">Identifies the run. See <c>Shim</c>.</param>
    public void Acquire(string stem, IEnumerable<BindMount> mounts)
    {
        lock (_gate)
        {
            var before = _usersOf.Count;
            var isUsed = false;
            foreach (var mount in mounts)
            {
                foreach (var part in PartsOf(mount.Target))
                {
                    if (!Path.Exists(part))
                    {
                        // A file can be bind-mounted only on a file.
                        if (part == mount.Target && !Directory.Exists(mount.Source)) File.WriteAllBytes(part, []);
                        else Directory.CreateDirectory(part);
                        _usersOf[part] = [];
                    }

                    if (_usersOf.TryGetValue(part, out var users)) isUsed |= users.Add(stem);
                }
            }

            if (isUsed || _usersOf.Count != before) Save();
        }
    }

    /// <summary>Releases the mount points of a run that has exited.</summary>
    public void Release(string stem)
    {
        lock (_gate)
        {
            var used = _usersOf.Where(pair => pair.Value.Remove(stem)).Select(pair => pair.Key).ToList();
            if (used.Count == 0) return;

            // Children first, because only empty directories are removed.
            foreach (var path in used.Where(path => _usersOf[path].Count == 0).OrderByDescending(path => path.Length))
            {
                Remove(path);
                _usersOf.Remove(path);
            }

            Save();
        }
    }

    // Never delete content: a mount point that is no longer empty is in use by another process.
    private static void Remove(string path)
    {
        try
        {
            if (Directory.Exists(path)) Directory.Delete(path, recursive: false);
            else if (new FileInfo(path) is { Exists: true, Length: 0 } file) file.Delete();
        }
        catch (IOException)
        {
            // Not empty, so keep it.
            return;
        }
    }

    private static IEnumerable<string> PartsOf(string path)
    {
        for (var slash = path.IndexOf('/', 1); slash > 0; slash = path.IndexOf('/', slash + 1))
        {
            yield return path[..slash];
        }

        yield return path;
    }

    private JsonObject? TryLoad()
    {
        try
        {
            return JsonNode.Parse(File.ReadAllBytes(_path)) as JsonObject;
        }
        catch (System.Text.Json.JsonException)
        {
            // Truncated by a crash. The empty directories stay behind, which is harmless.
            return null;
        }
    }

    private void Save()
    {
        var document = new JsonObject();
        foreach (var (path, users) in _usersOf)
        {
            document[path] = new JsonArray([.. users.Select(user => (JsonNode?)user)]);
        }

        AtomicFile.Write(_path, document.ToJsonString(), AtomicFile.OwnerOnly, Durability.ProcessCrash);
    }
}
