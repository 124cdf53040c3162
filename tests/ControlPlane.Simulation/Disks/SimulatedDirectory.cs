using ControlPlane.Wal.Storage;

namespace ControlPlane.Simulation.Disks;

/// <summary>Thrown to simulate a power loss or a kill during a disk operation.</summary>
internal sealed class CrashException() : Exception("the simulated process died here");

/// <summary>
/// A directory that loses unsynced data on power loss: any subset of file sectors, and a suffix of the directory
/// operations. It can also fill up, fail and corrupt bits.
/// </summary>
internal sealed class SimulatedDirectory(string path, SeededRandom random) : IStorageDirectory
{
    private readonly List<Action<Dictionary<string, Inode>>> _unsynced = [];
    private Dictionary<string, Inode> _seen = [];
    private Dictionary<string, Inode> _durable = [];
    private Inode? _corrupt;
    private string? _corruptName;
    private bool _isLost;

    public string Path { get; } = path;

    /// <summary>The number of operations until a crash, or null for never.</summary>
    public int? CrashAfterOperations { get; set; }

    /// <summary>The number of operations until a one-time failure, or null for never.</summary>
    public int? FailAfterOperations { get; set; }

    /// <summary>True if no file can grow.</summary>
    public bool IsFull { get; set; }

    /// <summary>True if an operation has failed since the last start, so that the disk contents are unknown.</summary>
    public bool HasFailed { get; set; }

    /// <summary>True if a flipped bit has not been overwritten, or a file is lost.</summary>
    public bool IsCorrupt =>
        _corrupt is { } corrupt
            && (_isLost ? !_seen.ContainsKey(_corruptName!) : corrupt.IsCorrupt && _seen.ContainsValue(corrupt));

    public long SizeBytes => _seen.Values.Sum(inode => inode.Length);

    public IReadOnlyList<string> List() => [.. _seen.Keys];

    public bool Exists(string name) => _seen.ContainsKey(name);

    public IStorageFile Create(string name)
    {
        var inode = new Inode();
        if (IsFull) throw Full(name);
        Change(names => names[name] = inode);
        return new SimulatedFile(this, inode, name);
    }

    public IStorageFile Open(string name) =>
        _seen.TryGetValue(name, out var inode)
            ? new SimulatedFile(this, inode, name)
            : throw new FileNotFoundException($"{Path}/{name} does not exist");

    public void Rename(string name, string newName)
    {
        if (!Exists(name)) throw new FileNotFoundException($"{Path}/{name} does not exist");
        Change(names =>
        {
            if (names.Remove(name, out var inode)) names[newName] = inode;
        });
    }

    public void Delete(string name) => Change(names => names.Remove(name));

    public void Sync()
    {
        CountOperation();
        foreach (var change in _unsynced) change(_durable);
        _unsynced.Clear();
    }

    public void CutPower()
    {
        // Directory operations are journaled in order, so a prefix of them survives.
        foreach (var change in _unsynced.Take(random.Below(_unsynced.Count + 1))) change(_durable);
        _unsynced.Clear();
        _seen = new(_durable);
        foreach (var inode in _seen.Values.Distinct()) inode.CutPower(random);
        _durable = new(_seen);
    }

    /// <summary>Empties the directory, as an operator does before adding a member again.</summary>
    public void Wipe()
    {
        _unsynced.Clear();
        _seen.Clear();
        _durable.Clear();
        _corrupt = null;
    }

    /// <summary>
    /// Returns true if the corrupt file is a locally created snapshot and another snapshot exists. The log after that
    /// one then exists too.
    /// </summary>
    /// <param name="received">The latest snapshot from a peer, at which the log starts.</param>
    public bool IsRedundant(ulong received) => _corruptName?.StartsWith("snapshot-", StringComparison.Ordinal) == true
        && _seen.Keys.Any(name => name != _corruptName && name.EndsWith(".snap", StringComparison.Ordinal))
        && ulong.Parse(
            _corruptName.AsSpan(9, 16), System.Globalization.NumberStyles.HexNumber,
            System.Globalization.CultureInfo.InvariantCulture) > received;

    /// <summary>Deletes one file, after flushing earlier writes.</summary>
    /// <returns>The file, or null if there is none to delete.</returns>
    public string? Lose()
    {
        var names = _seen.Keys.Where(name => name == "incarnation" || name.EndsWith(".snap", StringComparison.Ordinal))
            .Order(StringComparer.Ordinal).ToList();
        if (names.Count == 0) return null;
        FlushAll();
        _corruptName = random.Pick(names);
        _isLost = true;
        _corrupt = _seen[_corruptName];
        _seen.Remove(_corruptName);
        _durable.Remove(_corruptName);
        return $"{_corruptName} is gone";
    }

    /// <summary>Flips one bit in one file, after flushing earlier writes.</summary>
    /// <returns>The location, or null if there is nothing to corrupt.</returns>
    public string? Corrupt()
    {
        var names = _seen.Where(
            file => file.Value.Length > 0).Select(file => file.Key).Order(StringComparer.Ordinal).ToList();
        if (names.Count == 0) return null;
        // Prefer the tail, where corruption is easily mistaken for a torn write.
        var isTail = random.NextBool(0.6) && names.Exists(IsSegment);
        var name = isTail ? names.FindLast(IsSegment)! : random.NextBool(0.4)
            && names.FindLast(IsSnapshot) is { } newest ? newest : random.Pick(names);
        FlushAll();
        _corrupt = _seen[name];
        _corruptName = name;
        _isLost = false;
        return $"{name} {_corrupt.Corrupt(random, isTail)}";

        static bool IsSegment(string file) => file.StartsWith("wal-", StringComparison.Ordinal);

        static bool IsSnapshot(string file) => file.EndsWith(".snap", StringComparison.Ordinal);
    }

    /// <summary>Accepts the loss of a file after the member has started without it.</summary>
    public void AcceptLoss()
    {
        if (_isLost) _corrupt = null;
    }

    /// <summary>Restores the flipped bit or the lost file.</summary>
    public void Heal()
    {
        if (_corrupt is { } corrupt && _isLost) _seen[_corruptName!] = _durable[_corruptName!] = corrupt;
        else _corrupt?.Heal();
        _corrupt = null;
    }

    public void CountOperation()
    {
        if (FailAfterOperations is { } leftToFail)
        {
            FailAfterOperations = leftToFail > 0 ? leftToFail - 1 : null;
            if (leftToFail <= 0)
            {
                HasFailed = true;
                throw new IOException($"{Path}: input/output error");
            }
        }

        if (CrashAfterOperations is not { } left) return;
        if (left <= 0)
        {
            CrashAfterOperations = null;
            throw new CrashException();
        }

        CrashAfterOperations = left - 1;
    }

    public IOException Full(string name) => new($"{Path}/{name}: no space left on device");

    public void FailSync(Inode inode) => inode.FailSync(random);

    /// <summary>Returns the number of bytes of a write that still fit.</summary>
    public int SpaceFor(int length) => random.Below(length + 1);

    private void FlushAll()
    {
        foreach (var change in _unsynced) change(_durable);
        _unsynced.Clear();
        foreach (var inode in _seen.Values) inode.Sync();
    }

    private void Change(Action<Dictionary<string, Inode>> change)
    {
        CountOperation();
        change(_seen);
        _unsynced.Add(change);
    }
}
