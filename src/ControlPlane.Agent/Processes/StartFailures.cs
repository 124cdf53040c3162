using ControlPlane.Agent.Containers;
using ControlPlane.Agent.Environments;
using ControlPlane.Agent.Linux;
using ControlPlane.Agent.Pods;
using ControlPlane.Agent.Pulling;
using ControlPlane.Agent.Volumes;

namespace ControlPlane.Agent.Processes;

/// <summary>Maps container start failures to the kubelet's reasons and to retry delays.</summary>
internal static class StartFailures
{
    private static readonly TimeSpan RetryInterval = TimeSpan.FromSeconds(2);

    // A claim is bound once its first pod is scheduled, which is just after the agent sees the pod.
    private static readonly TimeSpan VolumeRetryInterval = TimeSpan.FromMilliseconds(200);

    /// <returns>Null if the exception is unexpected and indicates a bug.</returns>
    public static PodInput.NotStarted? AnswerTo(Exception failure, int container, int attempt)
    {
        return failure switch
        {
            ImageMissingException missing => Later(missing.Reason, missing.RetryAfter) with { IsTold = true },
            ContainerStartException { IsProgramMissing: true } => Final("StartError"),
            CannotRunException refused => Final(refused.Reason),
            ConfigurationMissingException => Later("CreateContainerConfigError", RetryInterval),
            VolumeMountException => Later("ContainerCreating", RetryInterval) with { EventReason = "FailedMount" },
            VolumePendingException => Later("ContainerCreating", VolumeRetryInterval),
            ContainerStartException or IOException or UnauthorizedAccessException or SpawnException
                or SourceUnavailableException => Later("CreateContainerError", RetryInterval),
            _ => null,
        };

        PodInput.NotStarted Later(string reason, TimeSpan pause) =>
            new(container, attempt, IsFinal: false, 0, reason, failure.Message, pause);

        PodInput.NotStarted Final(string reason) =>
            new(container, attempt, IsFinal: true, 128, reason, failure.Message, TimeSpan.Zero);
    }
}
