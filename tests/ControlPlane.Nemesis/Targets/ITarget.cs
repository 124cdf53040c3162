namespace ControlPlane.Nemesis.Targets;

/// <summary>
/// A store that the nemesis can test: real processes that serve the etcd API, each with one peer address.
/// </summary>
internal interface ITarget
{
    /// <summary>The name for <c>--against</c>.</summary>
    string Name { get; }

    /// <summary>
    /// True if the member uses libc for disk and clock calls, so that <c>faults.c</c> can intercept them. Go binaries
    /// do not.
    /// </summary>
    bool SupportsFaultLibrary { get; }

    /// <summary>True if members can be added, promoted and removed through the API.</summary>
    bool ChangesMembers { get; }

    /// <summary>True if the target keeps history and supports watches and HashKV.</summary>
    bool KeepsHistory { get; }

    /// <summary>
    /// True if snapshots contain no history. A member that starts from one then reports older revisions as compacted,
    /// even without a compaction request.
    /// </summary>
    bool ForgetsHistoryWithSnapshots { get; }

    /// <summary>
    /// The subdirectory for the data that <c>controlplane snapshot restore</c> writes. Empty for the member's directory
    /// itself, and null if restore is unsupported.
    /// </summary>
    string? StoreDirectory { get; }

    /// <summary>Prepares the target once, before the first start.</summary>
    Task PrepareAsync(Layout layout);

    /// <summary>Returns the command line for any start of a member.</summary>
    /// <param name="joins">If the member joins an existing cluster, that cluster's members, including itself.</param>
    (string Program, IReadOnlyList<string> Arguments) CommandLineOf(
        Layout layout, int member, IReadOnlyList<int>? joins);
}
