using ControlPlane.Agent.Linux;
using Microsoft.Win32.SafeHandles;

namespace ControlPlane.Agent.Transfers;

/// <summary>
/// A directory tree as it was when an archive started. It keeps entries open, so that the archive can still read
/// those that are deleted before their turn. Of the others, it remembers enough to notice a deletion.
/// </summary>
internal sealed class InitialDirectory : IDisposable
{
    // A deleted file occupies its space until it is closed, and an app may delete a large one to make room.
    private const long PinnedFileBytesMax = 32 << 20;

    private readonly long _inode;
    private readonly DescriptorBudget _budget;
    private readonly Dictionary<string, SafeFileHandle> _pinned = [];
    private readonly Dictionary<string, InitialDirectory> _children = [];

    // Hash codes of names, which for a million files take a tenth of the memory.
    private readonly HashSet<int> _unpinned = [];

    private InitialDirectory(long inode, DescriptorBudget budget)
    {
        _inode = inode;
        _budget = budget;
    }

    public IEnumerable<string> PinnedNames => _pinned.Keys;

    /// <param name="onEntry">May throw to cancel.</param>
    public static InitialDirectory Read(int directory, int depthMax, DescriptorBudget budget, Action onEntry)
    {
        var root = new InitialDirectory(inode: 0, budget);
        try
        {
            root.AddEntries(directory, depthMax, onEntry);
            return root;
        }
        catch
        {
            root.Dispose();
            throw;
        }
    }

    /// <summary>Hands a subdirectory over to the caller, who disposes it. Null if it is new or was replaced.</summary>
    public InitialDirectory? DetachChild(string name, long inode)
    {
        if (_children.GetValueOrDefault(name) is not { } child || child._inode != inode) return null;
        _children.Remove(name);
        return child;
    }

    /// <summary>Returns an entry's <c>O_PATH</c> descriptor, which stays open until <see cref="Unpin"/>.</summary>
    public int? DescriptorOf(string name) => (int?)_pinned.GetValueOrDefault(name)?.DangerousGetHandle();

    public void Unpin(string name)
    {
        if (!_pinned.Remove(name, out var handle)) return;
        handle.Dispose();
        _budget.Release();
    }

    public bool HadUnpinned(string name) => _unpinned.Contains(name.GetHashCode());

    /// <summary>Returns whether a listing lacks an entry that is not pinned.</summary>
    public bool HasLostUnpinned(IEnumerable<string> names) =>
        !_unpinned.IsSubsetOf(names.Select(name => name.GetHashCode()));

    public void Dispose()
    {
        foreach (var name in _pinned.Keys.ToList()) Unpin(name);
        foreach (var child in _children.Values) child.Dispose();
        _children.Clear();
    }

    // In the reverse of the archive's order, so that the budget goes to the entries that wait longest.
    private void AddEntries(int directory, int levelsLeft, Action onEntry)
    {
        var names = new SortedSet<string>(RecursiveDelete.NamesIn(directory), StringComparer.Ordinal);
        foreach (var name in names.Reverse())
        {
            onEntry();

            // Beside a later state of its database, a journal would undo commits.
            if (SqliteSnapshot.IsJournalName(name)) continue;
            var entry = FileSyscalls.OpenAt(directory, name, FileSyscalls.PathOnly | FileSyscalls.NoFollow);
            if (entry < 0) continue;
            var handle = new SafeFileHandle(entry, ownsHandle: true);
            var status = FileSyscalls.StatusOf(entry, "");
            var isArchived = status is { IsMountPoint: false };
            var isPinned = isArchived && status!.Value.AllocatedBytes <= PinnedFileBytesMax && _budget.TryAcquire();
            using var temporary = isPinned ? null : handle;
            if (isPinned) _pinned.Add(name, handle);
            else if (isArchived) _unpinned.Add(name.GetHashCode());
            if (status is not { Type: FileStatus.DirectoryType, IsMountPoint: false } || levelsLeft == 0) continue;
            var child = new InitialDirectory(status.Value.Inode, _budget);
            _children.Add(name, child);
            child.AddEntries(entry, levelsLeft - 1, onEntry);
        }
    }
}
