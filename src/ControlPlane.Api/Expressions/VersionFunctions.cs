using ControlPlane.Api.Documents;

namespace ControlPlane.Api.Expressions;

/// <summary>Functions on semantic versions, such as 1.2.3.</summary>
internal static class VersionFunctions
{
    public static IEnumerable<Function> All =>
    [
        Function.Of<string>("isSemver(string) -> bool", text => SemanticVersion.TryParse(text) is not null),
        Function.Of<string, bool>("isSemver(string, bool) -> bool",
            (text, isLoose) => SemanticVersion.TryParse(text, isLoose) is not null),
        Function.Of<string>("semver(string) -> semver", text => Read(text, isLoose: false)),
        Function.Of<string, bool>("semver(string, bool) -> semver", Read),
        Function.Of<SemanticVersion>("(semver).major() -> int", version => version.Major),
        Function.Of<SemanticVersion>("(semver).minor() -> int", version => version.Minor),
        Function.Of<SemanticVersion>("(semver).patch() -> int", version => version.Patch),
        Function.Of<SemanticVersion, SemanticVersion>("(semver).compareTo(semver) -> int",
            (one, other) => (long)one.CompareTo(other)),
        Function.Of<SemanticVersion, SemanticVersion>("(semver).isLessThan(semver) -> bool",
            (one, other) => one.CompareTo(other) < 0),
        Function.Of<SemanticVersion, SemanticVersion>("(semver).isGreaterThan(semver) -> bool",
            (one, other) => one.CompareTo(other) > 0),
    ];

    private static object Read(string text, bool isLoose) => SemanticVersion.TryParse(text, isLoose)
        ?? (object)new CelError($"not a semantic version such as 1.2.3: {Excerpt.Of(text, 60)}");
}
