namespace ControlPlane.Health.Problems;

/// <summary>What the rules found in one observation of the cluster.</summary>
/// <param name="Problems">The most important first.</param>
/// <param name="IsWell">
/// Given the <see cref="ClusterProblem.Id"/> of a problem that is not listed, returns whether its subject was examined
/// and found well, or no longer exists. A problem can also be absent because its subject could not be examined.
/// </param>
internal sealed record HealthReport(IReadOnlyList<ClusterProblem> Problems, Func<string, bool> IsWell);
