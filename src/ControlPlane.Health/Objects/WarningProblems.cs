using System.Globalization;
using ControlPlane.Api.Kinds.Events;
using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Api.Views;
using ControlPlane.Health.Problems;

namespace ControlPlane.Health.Objects;

/// <summary>Finds the problems that only a warning event shows, by the table of <see cref="WarningReasons"/>.</summary>
internal static class WarningProblems
{
    public static IEnumerable<ClusterProblem> Of(ClusterSnapshot cluster)
    {
        // An agent's events name its node in place of a UID.
        var nodes = cluster.Nodes.Select(node => node.Metadata.Name).Where(name => cluster.WarningsAbout(name).Any())
            .Select(name => (Item: cluster.Find(new(Node.Resource, null, name))!, Uid: name));
        var subjects = cluster.WithEvents.Select(item => (Item: item, item.Object.Uid)).Concat(nodes);
        return subjects.Where(one => !one.Item.Metadata.IsBeingDeleted)
            .Select(one => Diagnose(cluster, one.Item, one.Uid)).OfType<ClusterProblem>();
    }

    private static ClusterProblem? Diagnose(ClusterSnapshot cluster, ClusterItem item, string uid)
    {
        ILookup<string?, Event>? resolutions = null;
        var lasting =
            from warning in cluster.WarningsAbout(uid)
            let rule = WarningReasons.RuleOf(warning.Reason, item.View)
            where rule is not null && cluster.Now - ClusterSnapshot.TimeOf(warning) < rule.AgeMax
            where item.View is not CustomView { HasOutcome: true } || !WarningReasons.IsInOutcome(rule)
            where Applies(warning, item) && !IsResolved(warning)
            orderby rule.Rank
            select ProblemOf(cluster.RootOf(item), item, warning, rule);
        return lasting.FirstOrDefault();

        bool IsResolved(Event warning)
        {
            resolutions ??= cluster.EventsAbout(uid).Where(one => one.Reason == Resolutions.Reason)
                .ToLookup(one => one.Message);
            return resolutions[Resolutions.MessageFor(warning.Message)]
                .Any(resolution => OrderOf(resolution).CompareTo(OrderOf(warning)) >= 0);
        }
    }

    // PodProblem explains a pod that is not ready. One that is has overcome what happened until then.
    private static bool Applies(Event warning, ClusterItem item) => item.Pod is not { } pod
        || (pod.IsReady && ClusterSnapshot.TimeOf(warning) > pod.Status.Conditions.Find("Ready")!.LastTransitionTime);

    // The times are in whole seconds.
    private static (DateTimeOffset Time, long Revision) OrderOf(Event one)
    {
        _ = long.TryParse(one.Metadata.ResourceVersion, CultureInfo.InvariantCulture, out var revision);
        return (ClusterSnapshot.TimeOf(one), revision);
    }

    private static ClusterProblem ProblemOf(ClusterItem root, ClusterItem item, Event warning, WarningRule rule)
    {
        var since = warning.FirstTimestamp ?? ClusterSnapshot.TimeOf(warning);
        return new(root.Key, rule.Rank, rule.What, warning.Message ?? "", null, NextSteps.Describe(item.Key), since)
        {
            Delay = rule.Delay,
        };
    }
}
