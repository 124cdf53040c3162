using ControlPlane.Store;
using ControlPlane.Store.States;
using ControlPlane.Store.Watches;

namespace ControlPlane.ApiServer.Storage;

/// <summary>
/// State that is derived from all objects of a resource. It catches up from the store's history when it is used, so it
/// costs nothing in between. Not thread-safe.
/// </summary>
/// <param name="namespace">Null for all namespaces.</param>
internal abstract class ResourceIndex(
    ResourceDescriptor resource, StoredValueValidator values, string? @namespace = null)
{
    protected const int ChangesPerRead = 1024;

    // Catching up with more can take seconds, and Raft needs the thread pool.
    private const int InlineRevisionsMax = 20_000;

    private readonly byte[] _prefix = ObjectKeys.Prefix(resource, @namespace);

    /// <summary>The revision that the state reflects, or -1 until it is built.</summary>
    public long Revision { get; private set; } = -1;

    /// <summary>Like <see cref="Advance"/>, but on a separate thread if the view is far ahead.</summary>
    public async ValueTask AdvanceAsync(StoreView view)
    {
        if (view.Revision.Value - Revision <= InlineRevisionsMax) Advance(view);
        else await Task.Factory.StartNew(() => Advance(view), TaskCreationOptions.LongRunning);
    }

    /// <summary>Catches up with a view. Does nothing for an older one.</summary>
    public void Advance(StoreView view)
    {
        while (Revision < view.Revision.Value)
        {
            if (Revision < 0 || view.ReadChanges(new(Revision), ChangesPerRead) is not ChangesOutcome.Read read)
            {
                Revision = -1;
                Reset(view.Revision.Value);
                foreach (var record in view.Range(_prefix, ObjectKeys.EndOf(_prefix)))
                {
                    ApplyStored(record.Key.Span, record, record.Modified.Value);
                }

                Revision = view.Revision.Value;
                return;
            }

            foreach (var (revision, key, current, _) in read.Changes)
            {
                if (!key.Span.StartsWith(_prefix)) continue;
                ApplyStored(key.Span, current, revision.Value);
            }

            Revision = read.Through.Value;
        }
    }

    /// <summary>Returns null if the record is null or invalid.</summary>
    protected Record? Check(Record? record) => record is null ? null : values.Check(resource, record);

    /// <summary>Clears the state. All objects that exist at the revision are applied next.</summary>
    protected abstract void Reset(long revision);

    /// <param name="record">Null if the object was deleted or is invalid.</param>
    protected abstract void Apply(ReadOnlySpan<byte> key, Record? record, long revision);

    /// <summary>Called instead of <see cref="Apply"/> for a value that is not a valid object.</summary>
    protected virtual void ApplyDamaged(ReadOnlySpan<byte> key, long revision) => Apply(key, null, revision);

    private void ApplyStored(ReadOnlySpan<byte> key, Record? stored, long revision)
    {
        var valid = Check(stored);
        if (stored is not null && valid is null) ApplyDamaged(key, revision);
        else Apply(key, valid, revision);
    }
}
