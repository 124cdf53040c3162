using System.Collections.Immutable;
using ControlPlane.Store;

namespace ControlPlane.Etcd.Client;

/// <summary>The immutable coordination state that the servers on one etcd share.</summary>
/// <param name="Leader">The leader, or null if there is none.</param>
/// <param name="Servers">The servers with a live session, by name.</param>
/// <param name="Compacted">The revision up to which a leader has compacted.</param>
internal sealed record ServerList(
    ServerListEntry? Leader, ImmutableSortedDictionary<string, ServerListEntry> Servers, Revision Compacted)
{
    public static readonly ServerList Empty = new(
        null, ImmutableSortedDictionary.Create<string, ServerListEntry>(StringComparer.Ordinal), Revision.Zero);

    /// <summary>The servers' version levels, by name.</summary>
    public ImmutableDictionary<string, ServerListEntry> Levels { get; init; } =
        ImmutableDictionary<string, ServerListEntry>.Empty;

    /// <summary>Returns the version level of a listed server, or null if its session has registered none.</summary>
    public int? LevelOf(string name) =>
        Levels.TryGetValue(name, out var entry) && entry.Lease == Servers[name].Lease
            && int.TryParse(entry.Value, out var level) ? level : null;
}

/// <param name="Value">The leader's name, or a server's address or version level.</param>
/// <param name="Created">
/// The key's create revision. For the leader this is the term, which is unique per revision.
/// </param>
/// <param name="Lease">The session that the key is attached to.</param>
internal sealed record ServerListEntry(string Value, Revision Created, LeaseId Lease);
