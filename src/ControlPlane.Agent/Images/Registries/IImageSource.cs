using ControlPlane.Images;
using ControlPlane.Images.Registries;

namespace ControlPlane.Agent.Images.Registries;

/// <summary>Stores and pulls images. Implemented by the agent's own store and by containerd.</summary>
internal interface IImageSource
{
    /// <summary>Returns the image if it is present on this node, otherwise null.</summary>
    Task<StoredImage?> FindAsync(ImageReference name, CancellationToken cancellationToken);

    /// <summary>Pulls the image that the name currently refers to.</summary>
    Task<StoredImage> PullAsync(ImageReference name, RegistryLogin? login, CancellationToken cancellationToken);

    /// <summary>Returns the progress of a running pull for an event, or null if unknown.</summary>
    string? ProgressOf(ImageReference name) => null;
}
