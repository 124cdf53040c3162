using ControlPlane.Agent.Images;
using ControlPlane.Agent.Registries;

namespace ControlPlane.Agent.Pulling;

/// <summary>Keeps and fetches images: the agent's own store, or containerd's.</summary>
internal interface IImageSource
{
    /// <summary>The image if it is on this machine, else null.</summary>
    Task<StoredImage?> FindAsync(ImageReference name, CancellationToken cancellationToken);

    /// <summary>Fetches the image that the name means now.</summary>
    Task<StoredImage> PullAsync(ImageReference name, RegistryLogin? login, CancellationToken cancellationToken);

    /// <summary>The progress of a running pull, for an event. Null: unknown.</summary>
    string? ProgressOf(ImageReference name) => null;
}
