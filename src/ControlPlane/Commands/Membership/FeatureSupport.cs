using ControlPlane.Api.Kinds.ConfigMaps;
using ControlPlane.ApiServer.Administration;

namespace ControlPlane.Commands.Membership;

/// <summary>
/// Determines whether all servers know a release's features. The switches are keys of a ConfigMap, so a server stores
/// one that it does not know, and would act on it only after its upgrade.
/// </summary>
internal static class FeatureSupport
{
    /// <summary>Returns why some server may not know the features, with the remedy. Null if all know them.</summary>
    public static string? FindProblem(MemberListing cluster, ProductRelease release)
    {
        // No binary below the floor can join, so this also covers servers that are down.
        if (cluster.VersionFloor >= release.VersionLevel) return null;

        var older = cluster.Members.Where(member => member.VersionLevel < release.VersionLevel).ToList();
        if (older.Count > 0) return $"a release before {release.Name} runs on {NamesOf(older)}; upgrade all servers";

        var unknown = cluster.Members.Where(member => member.VersionLevel is null).ToList();
        if (unknown.Count == 0) return null;

        // An external etcd has no floor and lists only running servers, of which older ones report no level.
        var remedy = cluster.VersionFloor is null
            ? "upgrade all servers, or use the controlplane binary of their release"
            : "start or remove the servers that are down";
        return $"the release of {NamesOf(unknown)} is unknown; {remedy}";
    }

    private static string NamesOf(IEnumerable<ListedMember> members) =>
        string.Join(", ", members.Select(member => member.Name));
}
