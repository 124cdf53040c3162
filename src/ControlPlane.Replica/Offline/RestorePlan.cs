using System.Globalization;
using ControlPlane.Raft;
using ControlPlane.Raft.Entries;
using ControlPlane.Raft.Membership;
using ControlPlane.Replica.Core;
using ControlPlane.Wal.Members;

namespace ControlPlane.Replica.Offline;

/// <summary>
/// A plan to restore a snapshot as one member of a new cluster. Members that restore the same file with the same member
/// list form the same cluster.
/// </summary>
public sealed class RestorePlan
{
    private readonly ReplicaImage _image;
    private readonly MemberIdentity _identity;

    private RestorePlan(SnapshotReport source, ReplicaImage image, MemberIdentity identity)
    {
        Source = source;
        _image = image;
        _identity = identity;
    }

    /// <summary>The snapshot to restore.</summary>
    public SnapshotReport Source { get; }

    /// <summary>The new cluster's ID. Members of the old and new clusters reject each other.</summary>
    public Guid ClusterId => _identity.ClusterId;

    public MemberId Member => new(_identity.MemberId);

    /// <summary>
    /// The new cluster's first revision. It is above any that clients of the old cluster can have seen, which forces
    /// them to relist.
    /// </summary>
    public long Revision => _image.View.Revision.Value;

    /// <summary>Reads and validates the snapshot without writing anything.</summary>
    /// <param name="token">
    /// Distinguishes clusters that are restored from the same file with the same member names. May be empty.
    /// </param>
    /// <param name="omittedKeys">Keys to delete. They change the cluster ID, because members must agree.</param>
    /// <param name="added">A key to write. It changes the cluster ID too.</param>
    /// <exception cref="ArgumentException">
    /// <paramref name="name"/> is not in <paramref name="initialCluster"/>.
    /// </exception>
    /// <exception cref="IOException">The file cannot be read.</exception>
    /// <exception cref="InvalidDataException">
    /// The file is incomplete or corrupt, or was written by a newer version.
    /// </exception>
    public static RestorePlan Of(
        string file, string name, IReadOnlyList<PeerAddress> initialCluster, string token,
        IReadOnlyList<byte[]>? omittedKeys = null, (byte[] Key, byte[] Value)? added = null)
    {
        if (initialCluster.All(member => member.Name != name))
        {
            throw new ArgumentException(
                $"the member '{name}' is not in the initial cluster: " +
                $"{string.Join(", ", initialCluster.Select(member => member.Name))}");
        }

        var source = SnapshotFile.Inspect(file);
        if (source.VersionFloor > VersionLevel.Current)
        {
            throw new InvalidDataException(
                $"{file} has version floor {source.VersionFloor}, this binary supports {VersionLevel.Current}; " +
                "restore it with the version that wrote it or a newer one");
        }

        var names = string.Join('\n', initialCluster.Select(member => member.Name).Order(StringComparer.Ordinal));
        var clusterId = ClusterIdentity.HashOf(string.Create(
            CultureInfo.InvariantCulture,
            $"controlplane restored cluster\n{source.ClusterId}\n" +
            $"{source.Term}/{source.Index}\n{source.StateHash}\n{token}\n{names}"
                + $"{string.Join(' ', (omittedKeys ?? []).Select(omitted => Convert.ToHexString(omitted)))}"
                + $"{Convert.ToHexString([.. added?.Key ?? [], .. added?.Value ?? []])}"));
        var voters = initialCluster.Select(member => new Raft.Membership.Member(
            ClusterIdentity.IdOf(clusterId, member.Name), member.Name, member.Address));
        var configuration = Configuration.Of(voters) with { VersionFloor = source.VersionFloor };
        var (_, point, state, _) = SnapshotFile.Read(file);
        foreach (var omitted in omittedKeys ?? []) state.DeleteOffline(omitted);
        if (added is var (key, value)) state.PutOffline(key, value);
        var mark = new SnapshotMetadata(new LogIndex(point.Index), new Term(point.Term), configuration);
        return new RestorePlan(
            source, DataDirectoryWriter.ImageOf(state, mark, clusterId),
            new MemberIdentity(clusterId, ClusterIdentity.IdOf(clusterId, name).Value, name));
    }

    /// <summary>Writes the member's data directory atomically.</summary>
    /// <exception cref="UnusableDataDirectoryException">The directory is not empty.</exception>
    /// <exception cref="IOException">The directory cannot be written.</exception>
    public void Execute(string dataDirectory)
    {
        CheckEmpty(dataDirectory);
        DataDirectoryWriter.Write(dataDirectory, _identity, _image);
    }

    /// <exception cref="UnusableDataDirectoryException">The directory is not empty.</exception>
    public static void CheckEmpty(string dataDirectory)
    {
        if (Directory.Exists(dataDirectory) && Directory.EnumerateFileSystemEntries(dataDirectory).Any())
        {
            throw new UnusableDataDirectoryException(
                $"{dataDirectory} is not empty: a restore never overwrites data; use another directory, or move that " +
                "one away");
        }
    }
}
