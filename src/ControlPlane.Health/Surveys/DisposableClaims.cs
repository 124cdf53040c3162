using ControlPlane.Api.Kinds.PersistentVolumes;

namespace ControlPlane.Health.Surveys;

/// <summary>Recognizes the claims whose data needs no backup.</summary>
internal static class DisposableClaims
{
    public const string Annotation = LocalVolumeAnnotations.Disposable;

    /// <summary>Whether a claim is the cache of an app's builds, which the next build fills again.</summary>
    public static bool IsBuildCache(string name) => name.EndsWith(".build-cache", StringComparison.Ordinal);

    public static bool Includes(ObjectMeta claim) => IsBuildCache(claim.Name)
        || claim.ControllerRef?.Kind == "Pod" || claim.Annotations?.GetValueOrDefault(Annotation) == "true";
}
