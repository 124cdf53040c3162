using ControlPlane.Api.Kinds.Apps;

namespace ControlPlane.ApiServer.Authorization;

/// <summary>Verbs on a resource within one namespace.</summary>
public sealed record DelegatedRight(string Group, string Resource, string? Subresource, IReadOnlyList<string> Verbs)
{
    internal IEnumerable<AccessRequest> RequestsIn(string? @namespace) =>
        Verbs.Select(verb => new AccessRequest(verb, Group, Resource, Subresource, @namespace, null, ""));
}

/// <summary>
/// What a controller does on behalf of an object's writer, who must therefore be allowed to do it too. Admission
/// requires these rights, and <c>plugin add</c> binds them.
/// </summary>
public static class DelegatedRights
{
    private const string OwnGroup = "controlplane.dev";

    private static readonly string[] Writing = ["get", "create", "update", "delete"];

    private static readonly DelegatedRight ReadBackup = new(OwnGroup, "volumebackups", "data", ["get"]);

    /// <summary>For any write of a DatabaseServer. Pods and ConfigMaps include the rules of Patroni's Role.</summary>
    internal static IReadOnlyList<DelegatedRight> Database { get; } =
    [
        new("apps", "statefulsets", null, Writing),
        new("", "persistentvolumeclaims", null, Writing),
        new("", "secrets", null, Writing),
        new("", "services", null, Writing),
        new("networking.k8s.io", "networkpolicies", null, Writing),
        new("", "serviceaccounts", null, Writing),
        new("policy", "poddisruptionbudgets", null, Writing),
        new("", "configmaps", null, [.. Writing, "list", "watch", "patch"]),
        new("", "pods", null, [.. Writing, "list", "watch", "patch"]),
        new("", "pods", "exec", ["create"]),
        new(OwnGroup, "volumebackups", null, ["create"]),
    ];

    /// <summary>For an App's restart.</summary>
    internal static IReadOnlyList<DelegatedRight> Restart { get; } = [new("apps", "deployments", null, ["update"])];

    /// <summary>For any release of an App, and for its deletion.</summary>
    internal static IReadOnlyList<DelegatedRight> Release { get; } =
    [
        new("apps", "deployments", null, Writing),
        new("apps", "replicasets", null, ["delete"]),
        new("", "secrets", null, Writing),
        new("", "configmaps", null, ["create", "delete"]),
        new("", "services", null, Writing),
        new("networking.k8s.io", "ingresses", null, Writing),
    ];

    /// <summary>For the Job of an App's process <c>release</c>.</summary>
    internal static IReadOnlyList<DelegatedRight> Migration { get; } =
        [new("batch", "jobs", null, ["create", "delete"])];

    /// <summary>Beyond <see cref="Database"/>, for the release of any app after a rotation. Optional.</summary>
    internal static IReadOnlyList<DelegatedRight> Rotation { get; } =
        [new(OwnGroup, "apps", null, ["update"]), .. Release, .. OfAppPart(AppParts.Schedules)];

    /// <summary>Returns what a release needs for one of the <see cref="AppParts"/>.</summary>
    internal static IReadOnlyList<DelegatedRight> OfAppPart(string part) => part switch
    {
        AppParts.Schedules => [new("batch", "cronjobs", null, Writing)],
        AppParts.Volumes => [new("", "persistentvolumeclaims", null, ["get", "create", "update"])],
        _ => [new(OwnGroup, "databaseservers", null, Writing), .. Database],
    };

    /// <summary>Returns all that a write of a kind can require, whichever fields it sets.</summary>
    /// <param name="resource">Such as <c>databaseservers.controlplane.dev</c>.</param>
    public static IReadOnlyList<DelegatedRight> Of(string resource) => resource switch
    {
        $"apps.{OwnGroup}" =>
            [.. Release, .. Migration, .. OfAppPart(AppParts.Schedules), .. OfAppPart(AppParts.Databases)],
        $"databaseservers.{OwnGroup}" => [.. Database, new(OwnGroup, "volumerestores", null, ["create"]), ReadBackup],
        $"volumerestores.{OwnGroup}" =>
        [
            ReadBackup,
            new("", "persistentvolumeclaims", null, ["create", "delete"]),
            new("", "pods", null, ["delete"]),
        ],
        _ => [],
    };
}
