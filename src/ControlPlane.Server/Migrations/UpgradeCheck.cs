using ControlPlane.Api.Kinds.Clusters;
using ControlPlane.Health.Surveys;
using ControlPlane.Replica;

namespace ControlPlane.Server.Migrations;

/// <summary>One way in which the upgrade can disturb existing work.</summary>
/// <param name="IsAhead">Returns false for a cluster that behaves this way already.</param>
/// <param name="Find">Names what is affected, such as <c>deployment shop/web</c>.</param>
/// <param name="Effect">Worded to follow those names and a colon.</param>
internal sealed record UpgradeEffect(
    Func<ClusterSettings, bool> IsAhead, Func<CheckedObjects, IEnumerable<string>> Find, string Effect, string Remedy)
{
    /// <summary>False if it disturbs no work, so that <c>setup</c> prints it without stopping.</summary>
    public bool NeedsApproval { get; init; } = true;
}

/// <summary>An <see cref="UpgradeEffect"/> that some of the cluster's objects will see.</summary>
internal sealed record UpgradeFinding(Finding Finding, bool NeedsApproval);

/// <summary>
/// Lists what the upgrade to this release will cut off, evict or restart, and what will fail at its next start. It
/// reads through the API, so that a new binary can check a cluster of an earlier release.
/// </summary>
internal static class UpgradeCheck
{
    private const int NamesMax = 20;

    private static readonly UpgradeEffect[] Effects =
    [
        .. SwitchEffects.OfNetwork,
        .. SwitchEffects.OfWorkloads,
        QuotaEffect.Effect,
        FirstBackupsEffect.Effect,
        .. ProtectionEffects.All,
        new(_ => true, all => SwitchEffects.FindServed(all, ingress => ingress.IsCanary),
            "a canary gets the requests that its weight, header or cookie select",
            "delete each canary whose Service must get no visitors"),
        new(_ => true, all => all.Plugins.Where(one => !one.Current.CanRun).Select(one => $"plug-in {one.Name}"),
            "a build of release 0.3 or earlier no longer starts, and writes to the kinds that it validates fail",
            "build it again with `controlplane plugin add`"),
    ];

    /// <summary>Returns one warning for each effect that the cluster's objects will see.</summary>
    public static async Task<List<Finding>> RunAsync(
        IResourceClient client, IReadOnlyList<Surveyed> servers, CancellationToken stop) =>
        (await FindAsync(client, servers, stop)).ConvertAll(one => one.Finding);

    /// <summary>Returns the same warnings as <see cref="RunAsync"/>, and which of them stop an upgrade.</summary>
    public static async Task<List<UpgradeFinding>> FindAsync(
        IResourceClient client, IReadOnlyList<Surveyed> servers, CancellationToken stop)
    {
        var settings = await client.GetSettingsAsync(stop);
        if (settings.VersionLevel >= VersionLevel.Current) return [];
        var objects = await CheckedObjects.ReadAsync(client, settings, servers, stop);
        return
        [
            .. from effect in Effects
               where effect.IsAhead(settings)
               let names = effect.Find(objects).Distinct().ToList()
               where names.Count > 0
               let problem = $"the upgrade affects {Join(names)}: {effect.Effect}"
               let finding = new Finding(DoctorCheck.Versions, IsError: false, problem, effect.Remedy)
               select new UpgradeFinding(finding, effect.NeedsApproval),
        ];
    }

    private static string Join(List<string> names) =>
        string.Join(", ", names.Take(NamesMax)) + (names.Count > NamesMax ? $" and {names.Count - NamesMax} more" : "");
}
