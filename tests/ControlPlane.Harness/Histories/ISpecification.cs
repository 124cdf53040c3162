namespace ControlPlane.Harness.Histories;

/// <summary>The sequential specification of one key. States are numbers that it assigns.</summary>
internal interface ISpecification
{
    const int Impossible = -1;

    int Initial { get; }

    /// <param name="state">The state before.</param>
    /// <param name="call">An index into the specification's list of calls.</param>
    /// <returns>The next state, or <see cref="Impossible"/> if the call's outcome is invalid in this state.</returns>
    int Apply(int state, int call);
}
