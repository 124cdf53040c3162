using ControlPlane.Agent.Devices;
using ControlPlane.Agent.Images.Registries;
using ControlPlane.Agent.Linux;
using ControlPlane.Agent.Pods;
using ControlPlane.Agent.Pods.Environments;
using ControlPlane.Agent.Runtimes.Containers;
using ControlPlane.Agent.Volumes;

namespace ControlPlane.Agent.Runtimes.Processes;

/// <summary>Maps container start failures to the kubelet's reasons and to retry delays.</summary>
internal static class StartFailures
{
    private static readonly TimeSpan RetryInterval = TimeSpan.FromSeconds(2);
    private static readonly TimeSpan SandboxRetryInterval = TimeSpan.FromMinutes(1);

    // A claim is bound once its first pod is scheduled, which is just after the agent sees the pod.
    private static readonly TimeSpan VolumeRetryInterval = TimeSpan.FromMilliseconds(200);

    /// <returns>Null if the exception is unexpected and indicates a bug.</returns>
    public static PodInput.NotStarted? Classify(Exception failure, int container, int attempt)
    {
        return failure switch
        {
            ImageMissingException missing => Retry(missing.Reason, missing.RetryAfter) with { IsEventRecorded = true },
            ContainerStartException { IsExecutableMissing: true } => Final("StartError"),
            CannotRunException cannotRun => Final(cannotRun.Reason),
            ConfigurationMissingException => Retry("CreateContainerConfigError", RetryInterval),
            VolumeMountException => Retry("ContainerCreating", RetryInterval) with { EventReason = "FailedMount" },
            PodSandboxException =>
                Retry("ContainerCreating", SandboxRetryInterval) with { EventReason = "FailedCreatePodSandBox" },
            VolumePendingException => Retry("ContainerCreating", VolumeRetryInterval),
            DevicePendingException { IsFailure: false } => Retry("ContainerCreating", VolumeRetryInterval),
            DevicePendingException =>
                Retry("ContainerCreating", RetryInterval) with { EventReason = "FailedAllocateDevices" },
            ContainerStartException or IOException or UnauthorizedAccessException or SpawnException
                or SourceUnavailableException => Retry("CreateContainerError", RetryInterval),
            _ => null,
        };

        PodInput.NotStarted Retry(string reason, TimeSpan pause) =>
            new(container, attempt, IsFinal: false, 0, reason, failure.Message, pause);

        PodInput.NotStarted Final(string reason) =>
            new(container, attempt, IsFinal: true, 128, reason, failure.Message, TimeSpan.Zero);
    }
}
