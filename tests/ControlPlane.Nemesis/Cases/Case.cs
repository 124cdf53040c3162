namespace ControlPlane.Nemesis.Cases;

/// <summary>A known failure scenario for replicated stores, run on real processes.</summary>
/// <param name="Name">The name for <c>--case</c>.</param>
/// <param name="Proves">The property that it verifies.</param>
/// <param name="MemberCount">The cluster size.</param>
/// <param name="NeedsFaultLibrary">True if it injects disk or clock faults.</param>
/// <param name="PlayAsync">
/// Runs the scenario, with any checks that are specific to it. The history is checked afterward.
/// </param>
internal sealed record Case(
    string Name, string Proves, int MemberCount, bool NeedsFaultLibrary, Func<CaseContext, Task> PlayAsync)
{
    /// <summary>
    /// True if the case discards acknowledged writes on purpose. It then runs without the workload and does its own
    /// checks.
    /// </summary>
    public bool LosesWrites { get; init; }
}
