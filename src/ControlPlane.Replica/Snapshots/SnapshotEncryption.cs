using ControlPlane.Replica.Core;
using ControlPlane.Store;

namespace ControlPlane.Replica.Snapshots;

/// <summary>
/// Encrypts the values of Secrets in one snapshot. The snapshot's hash covers the encrypted values, so it can be
/// verified and restored without the key.
/// </summary>
internal sealed class SnapshotEncryption(EncryptionKey key)
{
    // One salt suffices, because the context is the store key, which occurs once in a snapshot.
    private readonly byte[] _salt = EncryptionKey.NewSalt();

    /// <summary>Returns null if there is no key, or the image's version floor does not allow encryption.</summary>
    public static SnapshotEncryption? For(ReplicaImage image, StoreEncryption? keys) =>
        image.Mark.Configuration.VersionFloor >= VersionLevel.Encryption && keys?.Active is { } active
            ? new(active) : null;

    public static bool Covers(Record record) => record.Key.Span.StartsWith(StoreEncryption.Prefix);

    public static IEnumerable<Record> CoveredIn(Store.States.StoreView view) =>
        view.Range(StoreEncryption.Prefix.ToArray(), null).TakeWhile(Covers);

    /// <summary>Returns a record as it is written. Repeated calls return the same bytes.</summary>
    public Record Seal(Record record) =>
        Covers(record) ? record with { Value = key.Seal(record.Value.Span, record.Key.Span, _salt) } : record;
}
