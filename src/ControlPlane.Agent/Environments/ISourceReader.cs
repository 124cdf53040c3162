using ControlPlane.Api.Kinds.PersistentVolumes;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Kinds.Services;

namespace ControlPlane.Agent.Environments;

/// <summary>Reads ConfigMaps, Secrets, Services and volumes.</summary>
internal interface ISourceReader
{
    /// <summary>The content of a source that the pod uses, or null when it is not there.</summary>
    /// <exception cref="SourceUnavailableException">The API did not answer, or refused.</exception>
    Task<SourceData?> ReadAsync(Pod pod, SourceName name, CancellationToken cancellationToken);

    /// <summary>The services that the pod's environment names.</summary>
    /// <exception cref="SourceUnavailableException">The API did not answer, or refused.</exception>
    Task<IReadOnlyList<Service>> ServicesAsync(Pod pod, CancellationToken cancellationToken);

    /// <summary>The volume of a claim that the pod uses. Null: the claim has none yet.</summary>
    /// <exception cref="SourceUnavailableException">The API did not answer, or refused.</exception>
    Task<PersistentVolume?> VolumeAsync(Pod pod, string claim, CancellationToken cancellationToken);
}

/// <summary>It is not known whether a ConfigMap, Secret or claim exists.</summary>
internal sealed class SourceUnavailableException(string message, Exception inner) : Exception(message, inner);
