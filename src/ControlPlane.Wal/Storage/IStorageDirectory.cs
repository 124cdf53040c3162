namespace ControlPlane.Wal.Storage;

/// <summary>
/// The directory operations that the WAL and snapshots need. Tests substitute a simulated disk that loses unsynced
/// data, tears writes and fails.
/// </summary>
/// <remarks>
/// Creations, renames and deletions survive a host crash only after <see cref="Sync"/>. Members throw
/// <see cref="IOException"/>.
/// </remarks>
public interface IStorageDirectory
{
    /// <summary>The path, for error messages.</summary>
    string Path { get; }

    /// <summary>Returns the file names, in no particular order.</summary>
    IReadOnlyList<string> List();

    bool Exists(string name);

    /// <summary>Creates an empty file, or truncates an existing one.</summary>
    IStorageFile Create(string name);

    /// <summary>Opens an existing file for reading and writing.</summary>
    IStorageFile Open(string name);

    /// <summary>Renames a file atomically, replacing any file that has the new name.</summary>
    void Rename(string name, string newName);

    void Delete(string name);

    /// <summary>Makes all earlier creations, renames and deletions durable.</summary>
    void Sync();
}
