using ControlPlane.Raft;
using ControlPlane.Replica;
using ControlPlane.Replica.Core;
using ControlPlane.Replica.Messages;
using ControlPlane.Simulation.Clusters;

namespace ControlPlane.Simulation.Clients;

/// <summary>
/// Changes membership under load: adds learners, promotes and removes members, and transfers leadership. The cluster
/// must reject unsafe requests.
/// </summary>
internal sealed class Operator(SimulatedCluster cluster, Workload workload)
{
    private const int MembersMax = 7;

    private int _number = cluster.Plan.MemberCount;

    public int ChangeCount { get; private set; }

    public void Start() => cluster.Schedule.After(
        cluster.Random.Between(cluster.Plan.ChangeMicrosecondsMax / 10, cluster.Plan.ChangeMicrosecondsMax), () =>
    {
        if (workload.IsStopped) return;
        Change();
        Start();
    });

    private void Change()
    {
        switch (cluster.Random.Below(8))
        {
            case < 3 when cluster.Members.Count < MembersMax:
                Add();
                break;
            case < 6:
                Submit(new MembershipRequest.Promote(cluster.Random.Pick(cluster.Members).Id));
                break;
            case 6:
                Submit(new MembershipRequest.Remove(cluster.Random.Pick(cluster.Members).Id));
                break;
            default:
                Submit(
                    new MembershipRequest.MoveLeader(
                        cluster.Random.NextBool(0.5) ? null : cluster.Random.Pick(cluster.Members).Id));
                break;
        }
    }

    private void Add()
    {
        var name = $"s{++_number}";
        Submit(new MembershipRequest.AddLearner(name, $"{name}:1"), done =>
        {
            // The new host starts a little later, with an empty disk.
            var id = new ReplicaId(done.Member.Id.Value);
            cluster.Schedule.After(cluster.Random.Between(10_000, 1_000_000), () => cluster.Join(id, name));
        });
    }

    /// <summary>Sends a change to this specific member, which may be partitioned.</summary>
    public void ChangeAt(SimulatedMember member)
    {
        var name = $"s{++_number}";
        Submit(
            member,
            cluster.Random.NextBool(0.5)
                ? new MembershipRequest.AddLearner(name, $"{name}:1")
                : new MembershipRequest.Remove(cluster.Random.Pick(cluster.Members).Id));
    }

    private void Submit(MembershipRequest request, Action<MembershipOutcome.Done>? done = null) =>
        Submit(cluster.Random.Pick(cluster.Members), request, done);

    private void Submit(
        SimulatedMember member, MembershipRequest request, Action<MembershipOutcome.Done>? done = null) =>
        member.Post(new ReplicaInput.ChangeMembers(request, outcome =>
        {
            cluster.Trace.EventLog?.Add($"{request}: {outcome}");
            if (outcome is not MembershipOutcome.Done made) return;
            ChangeCount++;
            done?.Invoke(made);
        }));
}
