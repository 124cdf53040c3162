using ControlPlane.Store.Trees;

namespace ControlPlane.Store.Histories;

/// <summary>
/// Caches the last few base trees that were rebuilt from the archive, so that only one page of a paginated list pays
/// for that. Thread-safe: a race can only lose an entry.
/// </summary>
internal sealed class RebuiltTrees
{
    private const int CountMax = 4;

    private volatile (Revision Revision, RecordTree Tree)[] _trees = [];

    public RecordTree? Find(Revision revision)
    {
        foreach (var cached in _trees)
        {
            if (cached.Revision == revision) return cached.Tree;
        }

        return null;
    }

    public void Add(Revision revision, RecordTree tree) => _trees = [(revision, tree), .. _trees.Take(CountMax - 1)];

    public void RemoveBelow(Revision floor) => _trees = Array.FindAll(_trees, cached => cached.Revision >= floor);
}
