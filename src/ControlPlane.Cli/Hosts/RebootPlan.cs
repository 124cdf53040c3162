using ControlPlane.Api.Kinds.Jobs;
using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Api.Kinds.PersistentVolumes;
using ControlPlane.Api.Kinds.PodDisruptionBudgets;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Views;
using ControlPlane.ApiServer.Administration;
using ControlPlane.Cli.Setup;

namespace ControlPlane.Cli.Hosts;

/// <summary>Judges a host's reboot by one reading of the cluster. Other marked hosts count as off. Pure.</summary>
/// <param name="pods">Those that have not finished.</param>
internal sealed class RebootPlan(Node host, MemberListing listing, List<Node> nodes, List<Pod> pods)
{
    private readonly string _name = host.Metadata.Name;

    private readonly List<Node> _otherMarked =
        nodes.FindAll(node => PlannedReboot.IsSet(node) && node.Metadata.Name != host.Metadata.Name);

    private readonly ILookup<string?, Pod> _byController = pods.ToLookup(pod => pod.Metadata.ControllerRef?.Uid);

    public List<PodDisruptionBudget> Budgets { get; init; } = [];

    /// <summary>The host's local volumes.</summary>
    public List<PersistentVolume> Volumes { get; init; } = [];

    public List<Job> Jobs { get; init; } = [];

    /// <summary>The host's server, or null.</summary>
    public ListedMember? Member => HostMembers.Find(listing, _name, host);

    public List<Pod> OwnPods => field ??= pods.FindAll(pod => pod.Spec.NodeName == _name);

    /// <summary>The voters that stay while the host is off.</summary>
    public List<ListedMember> RemainingVoters
    {
        get
        {
            var absent = _otherMarked.Append(host).Select(node => HostMembers.Find(listing, node.Metadata.Name, node));
            return [.. listing.Members.Where(UpgradeSteps.IsLiveVoter).Except(absent.OfType<ListedMember>())];
        }
    }

    private int VoterCount => listing.Members.Count(member => !member.IsLearner);

    private string OtherMarkedNames => string.Join(", ", _otherMarked.Select(node => node.Metadata.Name));

    public static string LabelOf(Pod pod) => $"pod {pod.Metadata.Namespace}/{pod.Metadata.Name}";

    /// <summary>Returns whether another pod could take its place elsewhere, with no data or work lost.</summary>
    public bool CanMove(Pod pod) => pod.Metadata.ControllerRef is { Kind: not "DaemonSet" }
        && !IsTask(pod) && !pod.Spec.Volumes.Any(
            volume => volume.HostPath is not null || IsLocal(pod, volume.ClaimNameIn(pod.Metadata.Name)));

    /// <summary>Returns whether an eviction now leaves the pod's workload a ready replica.</summary>
    public bool MayEvict(Pod pod)
    {
        if (!pod.IsReady || pod.Status.Conditions.IsTrue(PostponedEviction.Condition)) return true;
        var siblings = SiblingsOf(pod).ToList();
        if (siblings.Exists(Serves)) return true;

        // All replicas are here, so one goes ahead. The API server starts the successor of an only one first.
        return siblings.TrueForAll(other => other.Spec.NodeName == _name && other is { IsAlive: true, IsReady: true }
            && string.CompareOrdinal(pod.Metadata.Name, other.Metadata.Name) < 0);
    }

    /// <summary>Returns what the reboot must wait for, each worded to follow "Waiting for".</summary>
    /// <param name="stays">Whether a pod on the host stops with it.</param>
    public IEnumerable<string> FindObstacles(Func<Pod, bool> stays)
    {
        if (Member is { IsLearner: false } && VoterCount >= 3 && RemainingVoters.Count <= VoterCount / 2)
        {
            var missing = listing.Members.Where(one => !one.IsLearner && one != Member).Except(RemainingVoters);
            yield return $"the quorum, which needs the server {string.Join(" or ", missing.Select(one => one.Name))}";
        }

        var hasRoom = nodes.Except(_otherMarked).Any(node =>
            node is { IsReady: true, Spec.Unschedulable: false } && node.Metadata.Name != _name);
        if (_otherMarked.Count > 0 && !hasRoom) yield return $"{OtherMarkedNames} to return: no other node takes pods";

        var stopping = OwnPods.FindAll(pod => pod is { IsAlive: true, IsReady: true } && stays(pod));
        foreach (var budget in Budgets.Where(budget => stopping.Exists(pod => Covers(budget, pod))))
        {
            var left = pods.Count(pod => Covers(budget, pod) && Serves(pod));
            if (left >= budget.Status.DesiredHealthy) continue;
            yield return $"the disruption budget {budget.Metadata.Namespace}/{budget.Metadata.Name}, which needs "
                + $"{budget.Status.DesiredHealthy} ready pods on other hosts, and has {left}";
        }

        var lastReplicas = stopping.Where(pod => !IsTask(pod) && IsLastReplica(pod));
        foreach (var pod in lastReplicas.Where(pod => SiblingsOf(pod).Any(IsOnMarkedHost)))
        {
            yield return $"{OtherMarkedNames} to return: {LabelOf(pod)} is the last of its replicas";
        }
    }

    /// <summary>Returns the runs of schedules, which nothing would repeat.</summary>
    public IEnumerable<Pod> FindScheduledRuns()
    {
        var scheduled = Jobs.Where(job => job.Metadata.ControllerRef?.Kind == "CronJob")
            .Select(job => job.Metadata.Uid).ToHashSet();
        return OwnPods.Where(pod =>
            FinishBeforeDrain.IsSet(pod) || scheduled.Contains(pod.Metadata.ControllerRef?.Uid ?? ""));
    }

    /// <summary>Returns what stops with the host, and no wait could prevent.</summary>
    public IEnumerable<string> FindOutages()
    {
        if (Member is { IsLearner: false } && VoterCount < 3)
        {
            yield return $"the API, because the cluster has {(VoterCount == 1 ? "one voter" : "only two voters")}";
        }

        foreach (var pod in OwnPods.Where(pod => pod.IsAlive && pod.Metadata.ControllerRef?.Kind != "DaemonSet"))
        {
            if (IsTask(pod)) yield return $"{LabelOf(pod)}, whose run is interrupted";
            else if (IsLastReplica(pod)) yield return LabelOf(pod);
        }
    }

    private static bool IsTask(Pod pod) => pod.Spec.RestartPolicy is "Never" or "OnFailure";

    private static bool Covers(PodDisruptionBudget budget, Pod pod) =>
        budget.Metadata.Namespace == pod.Metadata.Namespace && budget.Covers(pod.Metadata.Labels);

    private bool IsLocal(Pod pod, string? claim) => claim is not null && Volumes.Exists(
        volume => volume.Spec.ClaimRef?.Name == claim && volume.Spec.ClaimRef.Namespace == pod.Metadata.Namespace);

    private bool IsOnMarkedHost(Pod pod) => _otherMarked.Exists(node => node.Metadata.Name == pod.Spec.NodeName);

    private bool Serves(Pod pod) =>
        pod is { IsAlive: true, IsReady: true } && pod.Spec.NodeName != _name && !IsOnMarkedHost(pod);

    // Each member of a database has a StatefulSet of its own, and a budget relates them.
    private bool IsLastReplica(Pod pod) => !SiblingsOf(pod).Any(Serves)
        && !Budgets.Exists(budget => Covers(budget, pod) && pods.Exists(one => Covers(budget, one) && Serves(one)));

    private IEnumerable<Pod> SiblingsOf(Pod pod) => pod.Metadata.ControllerRef is { } owner
        ? _byController[owner.Uid].Where(other => other.Metadata.Uid != pod.Metadata.Uid) : [];
}
