namespace ControlPlane.Api.Kinds.Deployments;

/// <summary>How far a Deployment has come toward its spec.</summary>
/// <param name="IsObserved">False while the status describes an earlier spec.</param>
/// <param name="OldCount">The pods of earlier templates that are not terminating.</param>
/// <param name="IsDone">Whether it has exactly the wanted pods, and all are current and available.</param>
internal readonly record struct DeploymentRollout(bool IsObserved, int OldCount, bool IsDone)
{
    /// <summary>Whether no pod of an earlier template is left. The new ones may not be available yet.</summary>
    public bool HasReplacedAll => IsObserved && OldCount == 0;

    public static DeploymentRollout Of(Deployment deployment)
    {
        var status = deployment.Status;
        var wanted = deployment.Replicas;
        var isObserved = status.ObservedGeneration >= deployment.Metadata.Generation;
        var isDone = isObserved
            && status.Replicas == wanted && status.UpdatedReplicas == wanted && status.AvailableReplicas == wanted;
        return new(isObserved, status.Replicas - status.UpdatedReplicas, isDone);
    }
}
