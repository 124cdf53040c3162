namespace ControlPlane.Wal.Members;

/// <summary>
/// The member that owns a data directory. Written once, and used to detect a wiped or swapped directory.
/// </summary>
/// <param name="ClusterId">Chosen when the cluster was created.</param>
/// <param name="MemberId">Never 0, and never reused within a cluster.</param>
/// <param name="Name">The member name given by the operator.</param>
public sealed record MemberIdentity(Guid ClusterId, ulong MemberId, string Name)
{
    /// <summary>
    /// A random ID generated with the data directory, to detect a new directory under an existing member name. 0 in
    /// directories that predate this field.
    /// </summary>
    public ulong DiskId { get; init; }
}
