using ControlPlane.Api.Wire;

namespace ControlPlane.Agent.Volumes.External;

/// <summary>Mounts one volume. Calls are serialized and idempotent, and are repeated if they throw.</summary>
internal interface IMounter
{
    /// <summary>Mounts the volume for a pod. Saves the publication before anything can be mounted there.</summary>
    /// <returns>False if the volume is not attached yet.</returns>
    Task<bool> SetUpAsync(MountRequest request, Publication publication, CancellationToken cancellationToken);

    Task TearDownAsync(string target, CancellationToken cancellationToken);

    /// <summary>Undoes what the pods shared, after the last publication is gone.</summary>
    Task ReleaseAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    /// <summary>Returns whether the volume was detached while it was mounted.</summary>
    Task<bool> IsDetachedAsync(CancellationToken cancellationToken) => Task.FromResult(false);

    /// <summary>Does the periodic work for a mounted volume.</summary>
    Task RefreshAsync(MountRequest request, string target, CancellationToken cancellationToken) => Task.CompletedTask;

    /// <returns>Null if the volume has no statistics.</returns>
    Task<VolumeUsage?> MeasureAsync(string target, CancellationToken cancellationToken);
}
