using System.Text.Json.Nodes;
using ControlPlane.Api.Control;
using ControlPlane.Api.Kinds.Apps;
using ControlPlane.Api.Kinds.Deployments;
using ControlPlane.Api.Patches;

namespace ControlPlane.Controllers.Deployments;

/// <summary>
/// Returns a Deployment with <see cref="Revisions.RollbackOnFailure"/> to its last good revision. It goes only to a
/// template that has completed a rollout, and never away from one, so two broken templates cannot alternate.
/// </summary>
/// <param name="latest">The set with the Deployment's template, or null.</param>
/// <param name="sets">All of its sets.</param>
internal sealed class AutomaticRollback(
    Plan plan, Deployment deployment, PlannedReplicaSet? latest, List<PlannedReplicaSet> sets)
{
    /// <summary>The set that runs in place of the template's, or null if there is no rollback.</summary>
    /// <remarks>A template that returns later gets a new revision, and so another attempt.</remarks>
    public PlannedReplicaSet? Substitute
    {
        get
        {
            if (latest is null || Revisions.Number(latest.Set, Revisions.Failed) is not { } failed) return null;
            return failed == sets.Max(set => Revisions.Of(set.Set)) && KeepsTemplate ? LastGood : null;
        }
    }

    /// <summary>Describes the rollback. There must be a good revision.</summary>
    public string Message => $"Rolled back from revision {Revisions.Of(latest!.Set)} to {Revisions.Of(LastGood!.Set)}: "
        + $"the rollout made no progress in {deployment.Spec.ProgressDeadlineSeconds} s";

    // Whether the template's set has yet to complete its first rollout, and would be rolled back.
    private bool IsOnTrial => latest is not null && !HasCompleted(latest)
        && deployment.Metadata.Annotations?.GetValueOrDefault(Revisions.RollbackOnFailure) == "true";

    private PlannedReplicaSet? LastGood =>
        IsOnTrial ? sets.Where(HasCompleted).MaxBy(set => Revisions.Of(set.Set)) : null;

    // An app's commands read the running release from the template, and no manifest has it.
    private bool KeepsTemplate => deployment.Metadata.Labels?.ContainsKey(AppLabels.App) != true;

    public void MarkCompleted()
    {
        if (!IsOnTrial) return;
        var patch = AnnotationPatch.Of(Revisions.Completed, "true");
        plan.Independently("mark completed", () => plan.Patch(latest!.Set, patch));
    }

    /// <summary>Call it when the rollout has exceeded its deadline.</summary>
    public void Start()
    {
        if (LastGood is not { } good) return;
        plan.Independently("roll back", () =>
        {
            if (KeepsTemplate) MarkFailed();
            else RevertTemplate(good);
            plan.Event(deployment, "Warning", "DeploymentRollback", Message);
        });
    }

    private static bool HasCompleted(PlannedReplicaSet set) =>
        set.Set.Metadata.Annotations?.GetValueOrDefault(Revisions.Completed) == "true";

    private void MarkFailed() =>
        plan.Patch(latest!.Set, AnnotationPatch.Of(Revisions.Failed, Revisions.Format(Revisions.Of(latest.Set))));

    private void RevertTemplate(PlannedReplicaSet good)
    {
        var failed = Templates.WithoutHash(deployment.Spec.Template);
        var template = MergePatch.Between(failed, Templates.WithoutHash(good.Set.Spec.Template));
        plan.Patch(deployment, new() { ["spec"] = new JsonObject { ["template"] = template } });
    }
}
