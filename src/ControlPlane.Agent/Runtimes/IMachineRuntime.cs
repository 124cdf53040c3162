using ControlPlane.Api.Kinds.Pods;

namespace ControlPlane.Agent.Runtimes;

/// <summary>A runtime whose containers really run on this machine. They go on when it is disposed.</summary>
internal interface IMachineRuntime : IContainerRuntime, IAsyncDisposable
{
    IContainerEntry Entry { get; }

    /// <summary>Sentences about what this machine was found to lack. Empty: nothing so far.</summary>
    string Limits { get; }

    /// <summary>The pid that leads the session of a live run's processes, or null.</summary>
    int? SessionOf(Pod pod, int container, int attempt);

    /// <summary>The disk usage of a running container's writable layer and logs.</summary>
    /// <exception cref="IOException">It could not be measured.</exception>
    Task<long> WrittenBytesAsync(Pod pod, int container, int attempt, CancellationToken cancellationToken);

    /// <summary>Gives a running container the requests and limits of the pod's spec.</summary>
    /// <exception cref="IOException">The kernel or containerd rejected them.</exception>
    Task ResizeAsync(Pod pod, int container, int attempt, CancellationToken cancellationToken);

    /// <summary>Takes the networks of all pods away, whose containers have ended. The next agent makes them
    /// anew.</summary>
    void ReleaseAll();
}
