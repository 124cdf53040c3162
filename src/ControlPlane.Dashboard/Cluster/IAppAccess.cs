using ControlPlane.Api.Resources;

namespace ControlPlane.Dashboard.Cluster;

/// <summary>Reads and rolls back the apps of <c>controlplane deploy</c>, as one user.</summary>
public interface IAppAccess
{
    /// <returns>Null if the ConfigMap is not a valid release.</returns>
    ReleaseRow? ReleaseOf(ResourceObject configMap);

    /// <returns>Null while the Ingress has no address.</returns>
    Uri? UrlOf(ResourceObject ingress);

    /// <summary>Releases an earlier version again, and waits until its processes are ready.</summary>
    /// <exception cref="Api.Errors.ApiException">The rollback failed, and was reverted.</exception>
    Task RollBackAsync(AppKey app, int number, CancellationToken cancellationToken);
}

/// <param name="Item">The ConfigMap that stores the release.</param>
/// <param name="Commands">By process name.</param>
public sealed record ReleaseRow(
    ResourceObject Item, AppKey App, int Number, string Description, string User, DateTimeOffset Time, string Image,
    IReadOnlyDictionary<string, string> Commands)
{
    /// <summary>The name of the Secret with the release's variables, or null.</summary>
    public string? ConfigSecret { get; init; }
}
