namespace ControlPlane.Nemesis.Cases;

/// <summary>
/// All named cases. Late duplicates of appends are tested only in the simulator, because TCP does not duplicate.
/// </summary>
internal static class CaseTable
{
    public static IReadOnlyList<Case> All { get; } =
        [.. DurabilityCases.All, .. SnapshotCases.All, .. LeadershipCases.All, .. DamageCases.All, .. RestoreCases.All];
}
