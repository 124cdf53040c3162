using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Health.Objects;
using ControlPlane.Health.Problems;

namespace ControlPlane.Health.Surveys;

/// <summary>The rules about agents, their nodes and the pod network.</summary>
internal static class AgentRules
{
    private const string PeerMetric = "controlplane_peer_reachable";

    private static readonly TimeSpan RestartTime = TimeSpan.FromMinutes(10);

    // A lost node is silent for its peers before it is marked as not ready.
    private static readonly TimeSpan NodeLossTime = TimeSpan.FromMinutes(2);

    public static SurveyRule[] All { get; } =
    [
        SurveyRule.ForDoctorOnly("node-down", DoctorCheck.Nodes, Down,
            because: "ProblemDetector reports it without waiting for a survey"),
        SurveyRule.OfNodes("agent", DoctorCheck.Nodes, NotChecked, (node, _) => node.Agent is not null),
        SurveyRule.OfNodes("kernel", DoctorCheck.Kernel, ContainersLimited),
        SurveyRule.OfNodes("gpu", DoctorCheck.Nodes, GpuUnavailable),
        SurveyRule.OfNodes("disk-pressure", DoctorCheck.Disks, DiskPressure),
        SurveyRule.OfNodes("pod-network", DoctorCheck.Network, SilentPeers, HasReachedAll),
        SurveyRule.OfNodes("floating-address", DoctorCheck.Network, FloatingAddressRules.Of,
            (node, _) => node.Agent is { Error: null }),
        SurveyRule.OfNodes("tunnel-senders", DoctorCheck.Network, DroppedSenders),
        SurveyRule.OfNodes("tunnel-mtu", DoctorCheck.Network, FragmentingPaths),
    ];

    // Anyone on the Internet can cause this, and must not cause a message.
    private static IEnumerable<Symptom> DroppedSenders(SurveyedNode node, ClusterSurvey survey)
    {
        var senders = node.Network?.Series("controlplane_tunnel_dropped_sender").Select(one => one.Label).ToList();
        if (senders is not [_, ..]) yield break;
        yield return new($"node {node.Name}", $"dropped tunnel packets from {string.Join(", ", senders)}",
            "if that is a node, correct its --node-ip; otherwise block UDP port 4789 for it in your firewall")
        {
            IsNotice = true,
        };
    }

    // The rule pod-network is posted if the fragments are lost.
    private static IEnumerable<Symptom> FragmentingPaths(SurveyedNode node, ClusterSurvey survey) =>
        from peer in node.Network?.Series("controlplane_peer_fragmenting") ?? []
        from other in survey.NodesByTunnelAddress[peer.Label]
        select new Symptom($"node {node.Name}", $"sends larger packets than the path to {other.Name} carries whole",
            "lower the MTU of the link that has its --node-ip to that of the path, and recreate its pods")
        {
            IsNotice = true,
        };

    private static IEnumerable<Symptom> Down(ClusterSurvey survey) =>
        from node in survey.Nodes
        where !node.IsReady
        let ready = node.Node.Items("status", "conditions").FirstOrDefault(one => one.Text("type") == "Ready")
        let cause = ready is null ? ProblemDetector.NeverReported : ready.Text("message")
        let remedy = ready?.Text("status") == "False" ? "remove the cause that its agent reports"
            : $"start its agent and read its log. If its host is gone, run: controlplane host remove {node.Name} "
                + "--powered-off"
        select new Symptom($"node {node.Name}", "is not ready", remedy)
        {
            Detail = $"node {node.Name} is not ready: {cause}".TrimEnd(' ', ':'),
            Severity = ProblemSeverity.Outage,
        };

    private static IEnumerable<Symptom> NotChecked(SurveyedNode node, ClusterSurvey survey)
    {
        if (node.Agent?.Error is not { } error) yield break;
        yield return new($"node {node.Name}", "cannot be checked",
            "make sure that its agent runs and reaches every server")
        {
            Detail = $"node {node.Name} was not checked: {error}",
            Severity = ProblemSeverity.Error,
            Delay = RestartTime,
        };
    }

    private static IEnumerable<Symptom> ContainersLimited(SurveyedNode node, ClusterSurvey survey)
    {
        if (node.FindTrueCondition("ContainersLimited") is not { } limited) yield break;
        yield return new($"node {node.Name}", "has limited support for containers",
            "run on that node: sudo controlplane doctor --host")
        {
            Detail = $"node {node.Name}: {limited.Text("message")}",
        };
    }

    // A host can have a GPU that nobody means to use.
    private static IEnumerable<Symptom> GpuUnavailable(SurveyedNode node, ClusterSurvey survey)
    {
        if (node.FindTrueCondition(GpuUse.NodeCondition) is not { } condition) yield break;
        yield return new($"node {node.Name}", "has GPUs that pods cannot use",
            "once `nvidia-smi` on that host lists them without an error, they return by themselves")
        {
            Detail = $"node {node.Name}: {condition.Text("message")}",
            IsNotice = condition.Text("reason") == GpuUse.NoDriverReason,
        };
    }

    private static IEnumerable<Symptom> DiskPressure(SurveyedNode node, ClusterSurvey survey)
    {
        if (node.FindTrueCondition("DiskPressure") is null) yield break;
        yield return new($"node {node.Name}", "has DiskPressure, and gets no new pods",
            "delete files on the disk of its data directory, or enlarge it");
    }

    // A node probes a random sample of its peers, so its own result proves nothing while another has a silent one.
    private static bool HasReachedAll(SurveyedNode node, ClusterSurvey survey) => node.Network is not null
        && survey.Nodes.SelectMany(one => one.Network?.Series(PeerMetric) ?? []).All(peer => peer.Value != 0);

    // A node that is down is reported once, not by each of its peers.
    private static IEnumerable<Symptom> SilentPeers(SurveyedNode node, ClusterSurvey survey)
    {
        var silent = (
            from peer in node.Network?.Series(PeerMetric) ?? []
            where peer.Value == 0
            from other in survey.NodesByTunnelAddress[peer.Label]
            where other.Agent is not null
            select other.Name).Order(StringComparer.Ordinal).ToList();
        if (silent.Count == 0) yield break;
        var what = silent.Count == 1 ? silent[0] : $"{silent[0]} and {silent.Count - 1} more";
        yield return new($"node {node.Name}", $"does not reach {what} on the pod network",
            "allow UDP 4789 between the nodes and ICMP on controlplane0, and check each agent's --node-ip and MTU")
        {
            Detail = $"node {node.Name} does not reach {string.Join(", ", silent)} on the pod network",
            Severity = ProblemSeverity.Outage,
            Delay = NodeLossTime,
        };
    }
}
