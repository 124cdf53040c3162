using System.Collections.Immutable;
using System.Net.WebSockets;
using ControlPlane.Health.Objects;

namespace ControlPlane.Dashboard.Cluster;

/// <summary>A logged-in user, with the same permissions as in the API.</summary>
public interface IDashboardUser
{
    string Name { get; }

    /// <summary>Whether the user is in <c>system:masters</c>, and so sees everything, including the servers.</summary>
    bool IsAdministrator { get; }

    /// <summary>A client whose requests are authorized and admitted as this user.</summary>
    IResourceClient Client { get; }

    /// <summary>Drains nodes through <see cref="Client"/>.</summary>
    INodeDrain Drain { get; }

    IAppAccess Apps { get; }

    /// <summary>Applies manifests as this user.</summary>
    IManifestApplier Manifests { get; }

    /// <summary>Returns whether the user has a permission now. Fast.</summary>
    bool May(ViewerPermission permission);

    /// <summary>Returns the 403 for a permission that the user lacks.</summary>
    ApiException DenialOf(ViewerPermission permission);

    /// <exception cref="ApiException">403.</exception>
    void Require(ViewerPermission permission)
    {
        if (!May(permission)) throw DenialOf(permission);
    }

    /// <summary>Runs a command with a TTY in a pod until it exits or the browser disconnects.</summary>
    /// <exception cref="ApiException">403 if the user may not, or admission denies it.</exception>
    Task RunTerminalAsync(ResourceKey pod, string container, ImmutableArray<string> command, WebSocket browser,
        CancellationToken cancellationToken);

    /// <exception cref="ApiException">503 if the result needs a quorum, and there is none.</exception>
    ValueTask<bool> IsRevokedAsync(CancellationToken cancellationToken);

    /// <summary>Calls back when the user is revoked, until the result is disposed.</summary>
    /// <returns>Null if the user cannot be revoked.</returns>
    IDisposable? WatchRevocation(Action onRevoked);
}
