namespace ControlPlane.Controllers.Runtime;

/// <summary>A loop that a <see cref="WriteHistory"/> has found.</summary>
/// <param name="Description">For users, worded to follow the controller as the subject.</param>
/// <param name="IsRepeatedBy">Whether the writes of a later reconcile continue the loop.</param>
internal sealed record ReconcileLoop(string Description, Func<IReadOnlyList<PlanWrite>, bool> IsRepeatedBy)
{
    /// <summary>Returns a loop that each write of one object continues.</summary>
    public static ReconcileLoop Of(ResourceKey subject, string description) =>
        new(description, changes => changes.Any(change => change.Key == subject));
}
