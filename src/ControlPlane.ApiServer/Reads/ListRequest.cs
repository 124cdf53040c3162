using ControlPlane.ApiServer.Watches;

namespace ControlPlane.ApiServer.Reads;

/// <summary>The consistency that a read requires (<c>resourceVersion</c> and <c>resourceVersionMatch</c>).</summary>
internal readonly record struct Freshness(FreshnessKind Kind, long Revision)
{
    /// <summary>Linearizable: includes every acknowledged write.</summary>
    public static readonly Freshness Consistent = new(FreshnessKind.Consistent, 0);

    /// <summary>This server's latest applied state, which may be stale.</summary>
    public static readonly Freshness Any = new(FreshnessKind.Any, 0);

    public static Freshness NotOlderThan(long revision) => new(FreshnessKind.NotOlderThan, revision);

    public static Freshness Exactly(long revision) => new(FreshnessKind.Exact, revision);
}

internal enum FreshnessKind
{
    Consistent,
    Any,
    NotOlderThan,
    Exact,
}

/// <param name="CountMax">The page size, or null for no limit.</param>
/// <param name="Continue">The token from the previous page, or null.</param>
internal sealed record ListRequest(
    Selection Selection, Freshness Freshness, long? CountMax = null, string? Continue = null)
{
    /// <summary>
    /// True for the server's own caches. The garbage collector needs only metadata, and must not stall while a
    /// conversion webhook is down.
    /// </summary>
    public bool SkipsConversionWebhook { get; init; }
}
