using ControlPlane.Store;

namespace ControlPlane.ApiServer.Reads;

/// <summary>A page of a list: stored records, all at one revision.</summary>
/// <param name="Continue">The token for the next page, or null on the last.</param>
/// <param name="RemainingCount">The number of remaining objects, or null if a selector makes it unknown.</param>
/// <param name="DamagedCount">The number of corrupt values that were skipped. Their keys are logged.</param>
internal sealed record ListPage(
    IReadOnlyList<Record> Records, long Revision, string? Continue, long? RemainingCount, int DamagedCount = 0);
