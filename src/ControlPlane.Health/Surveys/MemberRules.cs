using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Health.Problems;

namespace ControlPlane.Health.Surveys;

/// <summary>The rules about the quorum and its members.</summary>
internal static class MemberRules
{
    private const string NeedsLeader = "ServerProblems reports it, and each server posts it";
    private const string AddServers = "for production, run 3 or 5 servers: add hosts with `controlplane setup --join`, "
        + "or by hand with `controlplane member add`";

    private const string IsPostedAtOnce = "ServerProblems reports it without waiting for a survey";

    private static readonly TimeSpan RestartTime = TimeSpan.FromMinutes(10), ReplacementTime = TimeSpan.FromHours(1);

    public static SurveyRule[] All { get; } =
    [
        SurveyRule.ForDoctorOnly("no-leader", DoctorCheck.Quorum, NoLeader, because: NeedsLeader),
        SurveyRule.ForDoctorOnly("agents-not-checked", DoctorCheck.Network, AgentsNotChecked, because: NeedsLeader),
        new("server-stalled", DoctorCheck.Quorum, Stalled, IsReachableOrGone),
        new("server-store", DoctorCheck.Quorum, DataLost, IsReachableOrGone),
        SurveyRule.ForDoctorOnly("server-down", DoctorCheck.Quorum, Down, because: IsPostedAtOnce),
        SurveyRule.ForDoctorOnly("server-disk-full", DoctorCheck.Disks, DiskFull, because: IsPostedAtOnce),
        SurveyRule.ForDoctorOnly("single-server", DoctorCheck.Quorum, SingleServer,
            because: "the administrator chose to run only one"),
        new("voter-count", DoctorCheck.Quorum, EvenVoters, (_, _) => true),
        SurveyRule.OfServers("server-api", DoctorCheck.Quorum, NotChecked),
    ];

    private static IEnumerable<Symptom> NoLeader(ClusterSurvey survey)
    {
        if (survey.HasLeader) yield break;
        yield return new("the cluster", "has no leader",
            "start a majority of the servers; if they are lost, see docs/operations/backup.md")
        {
            Detail = "there is no leader, so nothing can be written",
            Severity = ProblemSeverity.Outage,
        };
    }

    private static IEnumerable<Symptom> AgentsNotChecked(ClusterSurvey survey)
    {
        if (survey.HasLeader) yield break;
        yield return new("the pod network", "was not checked", "restore the quorum")
        {
            Detail = "not checked without a leader, nor are the agents",
        };
    }

    private static IEnumerable<Symptom> Down(ClusterSurvey survey) =>
        from member in survey.Members
        where member is { IsReachable: false, IsStalled: false, HasLostData: false }
        select new Symptom($"server {member.Name}", $"is {member.State}", RemedyFor(member, survey))
        {
            Severity = ProblemSeverity.Outage,
        };

    private static string RemedyFor(SurveyedMember member, ClusterSurvey survey)
    {
        // The agent on its host still reaches the other servers, and reports the new address.
        var conditions = survey.FindNode($"node/{member.Name}")?.Node.Items("status", "conditions") ?? [];
        var moved = conditions.FirstOrDefault(condition => condition.Text("reason") == Node.AddressLostReason);
        if (moved is not null) return moved.Text("message");
        return $"start it and open {member.PeerAddress} to the other servers; if it missed a CA rotation, copy "
            + "pki/keyring.json and the encryption keys to it; if it has a new address, run `controlplane setup "
            + $"--node-ip` there; or run: controlplane member remove {member.Name}";
    }

    private static IEnumerable<Symptom> Stalled(ClusterSurvey survey) =>
        from member in survey.Members
        where member.IsStalled
        select new Symptom($"server {member.Name}", "responds, but its log does not advance",
            $"open {member.PeerAddress} to the other servers, and check its disk. On its host, run `controlplane setup "
            + "--node-ip` for a new address, or `controlplane setup --replace-server` if its disk was reverted")
        {
            Key = member.Key,
            Severity = member.IsLearner ? ProblemSeverity.Error : ProblemSeverity.Outage,
            Detail = member.DialError is null ? null
                : $"server {member.Name} responds, but its log does not advance: {member.DialError}",
        };

    private static IEnumerable<Symptom> DataLost(ClusterSurvey survey) =>
        from member in survey.Members
        where member.HasLostData
        select new Symptom($"server {member.Name}", "has an empty or reverted store",
            "on its host, run `controlplane setup --replace-server`; without `setup`, remove it and add it again")
        {
            Key = member.Key,
            Severity = ProblemSeverity.Outage,
        };

    private static bool IsReachableOrGone(ClusterSurvey survey, string key) =>
        survey.Members.All(member => member.Key != key || member.IsReachable);

    private static IEnumerable<Symptom> DiskFull(ClusterSurvey survey) =>
        from member in survey.Members
        where member.IsDiskFull
        select new Symptom($"server {member.Name}", "cannot write its log: the disk is full",
            "free space on it; the server then catches up by itself")
        {
            Severity = ProblemSeverity.Outage,
        };

    private static IEnumerable<Symptom> SingleServer(ClusterSurvey survey) =>
        VoterCountOf(survey) == 1 ? [new("a single server", "tolerates no failure", AddServers)] : [];

    private static IEnumerable<Symptom> EvenVoters(ClusterSurvey survey)
    {
        if (VoterCountOf(survey) is not { } voters || voters % 2 != 0) yield break;
        yield return new($"{voters} servers", $"tolerate no more failures than {voters - 1}", AddServers)
        {
            Delay = ReplacementTime,
        };
    }

    private static int? VoterCountOf(ClusterSurvey survey) =>
        survey.UsesExternalEtcd ? null : survey.Members.Count(member => !member.IsLearner);

    private static IEnumerable<Symptom> NotChecked(ClusterSurvey survey)
    {
        // The published addresses can include those of removed servers.
        var reachable = survey.Members.Count(member => member.IsReachable);
        if (survey.ServerMetrics.Count() >= reachable) return [];
        return
            from server in survey.Servers
            where server.Metrics is null
            select new Symptom(server.Name, "cannot be checked", "run doctor on a host that reaches every server")
            {
                Detail = $"{server.Name} was not checked: {server.Error}",
                Delay = RestartTime,
            };
    }
}
