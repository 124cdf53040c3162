namespace ControlPlane.Dashboard.Cluster;

/// <summary>Applies manifests like <c>controlplane apply</c>, with one user's permissions.</summary>
public interface IManifestApplier
{
    /// <summary>Applies every object. A rejected object does not stop the others.</summary>
    /// <param name="content">YAML or JSON, with any number of objects.</param>
    /// <param name="defaultNamespace">The namespace of objects that name none.</param>
    /// <param name="isDryRun">Whether to store nothing and predict the placement of pods instead.</param>
    /// <exception cref="ApiException">400 if the content is malformed. Nothing was applied.</exception>
    Task<ManifestReport> ApplyAsync(
        ReadOnlyMemory<byte> content, string defaultNamespace, bool isDryRun, CancellationToken cancellationToken);
}

/// <param name="Objects">The results, in the order of application.</param>
/// <param name="PlacementError">Why a dry run could not predict placements, or null.</param>
public sealed record ManifestReport(IReadOnlyList<ManifestResult> Objects, string? PlacementError);

/// <summary>The result of applying one object.</summary>
/// <param name="Label">Such as <c>deployment.apps/web</c>.</param>
/// <param name="Outcome"><c>created</c>, <c>configured</c>, <c>unchanged</c> or <c>rejected</c>.</param>
/// <param name="Messages">The error if it was rejected, otherwise the warnings.</param>
public sealed record ManifestResult(string Label, string Outcome, IReadOnlyList<string> Messages)
{
    /// <summary>The stored object. Set only in a dry run.</summary>
    public ResourceObject? Before { get; init; }

    /// <summary>The resulting object, or null if it was rejected or cannot be checked in a dry run.</summary>
    public ResourceObject? After { get; init; }

    /// <summary>Where its pods would run, as <c>controlplane plan</c> prints it.</summary>
    public string? Placement { get; init; }
}
