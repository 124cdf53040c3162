using System.Collections.Immutable;

namespace ControlPlane.Placement.Columns;

// Revocable CPU and memory have columns of their own, so that their use never changes what is free for regular pods.
public sealed partial class NodeTable
{
    // The columns are created on first use. No pod can request them by name, because the names contain a space.
    private int _revocableCpu = -1;
    private int _revocableMemory = -1;

    /// <summary>Whether <see cref="ShareRevocable"/> is in effect.</summary>
    public bool SharesRevocable { get; private set; }

    /// <summary>Incremented whenever a node's revocable capacity changes.</summary>
    public long RevocableVersion { get; private set; }

    public bool IsRevocable(int resource) => resource == _revocableCpu || resource == _revocableMemory;

    /// <summary>Returns the regular column of a revocable one, and any other column unchanged.</summary>
    public int RegularOf(int resource)
    {
        if (resource == _revocableCpu) return CpuResource;
        if (resource == _revocableMemory) return MemoryResource;
        return resource;
    }

    /// <summary>Returns the revocable column of CPU or memory, and any other column unchanged.</summary>
    public int RevocableOf(int resource)
    {
        if (_revocableCpu < 0)
        {
            _revocableCpu = ResourceId("revocable cpu");
            _revocableMemory = ResourceId("revocable memory");
        }

        if (resource == CpuResource) return _revocableCpu;
        if (resource == MemoryResource) return _revocableMemory;
        return resource;
    }

    /// <summary>Moves the CPU and memory of some requests to the revocable columns.</summary>
    public ImmutableArray<ResourceAmount> RevocableOf(ImmutableArray<ResourceAmount> requests) =>
        [.. requests.Select(request => request with { Resource = RevocableOf(request.Resource) })];

    /// <summary>Sets a node's revocable capacity to what its pods lend, plus what is unrequested now.</summary>
    /// <param name="lent">Null if the node accepts no revocable pods.</param>
    public void SetRevocable(int row, (long CpuMilli, long MemoryBytes)? lent)
    {
        if (lent is null && _revocableCpu < 0) return;
        SetRevocable(row, CpuResource, lent?.CpuMilli);
        SetRevocable(row, MemoryResource, lent?.MemoryBytes);
    }

    /// <summary>
    /// Makes shares refer to the revocable columns instead of all others, until the result is
    /// disposed. See <see cref="TotalOf"/>.
    /// </summary>
    public IDisposable ShareRevocable()
    {
        Invariant.That(!SharesRevocable);
        RevocableOf(CpuResource);
        SharesRevocable = true;
        return new RevocableScope(this);
    }

    private void SetRevocable(int row, int regular, long? lent)
    {
        var resource = RevocableOf(regular);
        var amount = Math.Max(0, (lent + FreeOf(row, regular)) ?? 0);
        var change = amount - _allocatable[resource][row];
        if (change == 0) return;
        Touch(row);
        RevocableVersion++;
        _totals[resource] += change;
        _free[resource].Add(row, change);
        _allocatable[resource][row] = amount;
        if (amount <= _allocatableMax[resource]) return;
        _allocatableMax[resource] = amount;
        _free[resource].Scale(amount);
        CapacityVersion++;
    }

    private sealed class RevocableScope(NodeTable table) : IDisposable
    {
        public void Dispose() => table.SharesRevocable = false;
    }
}
