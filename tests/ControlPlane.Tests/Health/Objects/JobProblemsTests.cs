using ControlPlane.Health.Objects;

namespace ControlPlane.Tests.Health.Objects;

public sealed class JobProblemsTests
{
    private const string Exited = "phase: Failed, containerStatuses: [{state: {terminated: {exitCode: 42}}}]";
    private const string Running = "phase: Running, conditions: [{type: Ready, status: 'True'}]";

    private static readonly DateTimeOffset Now = new(2026, 1, 1, 1, 0, 0, TimeSpan.Zero);

    private readonly GivenItems _items = [];

    [Theory]
    [InlineData("failed: 1", null, "Warning is retrying: It exited with code 42.")]
    [InlineData("failed: 1, active: 1", Running, "")]
    [InlineData("failed: 1, active: 1", "phase: Pending", "")]
    [InlineData("failed: 0", null, "")]
    [InlineData("failed: 1, conditions: [{type: Failed, status: 'True', message: Limit}]", null,
        "JobFailed failed: Limit. 1 attempt failed. It exited with code 42.")]
    public void A_Job_has_failed_only_when_it_says_so(string status, string? successor, string expected)
    {
        var job = _items.Add("Job", "ns/j", $"status: {{{status}}}");
        AddPod(job, "a", Exited);
        if (successor is not null) AddPod(job, "b", successor);

        Assert.Equal(expected, Problems());
    }

    [Fact]
    public void An_attempt_does_not_hide_that_its_retry_is_rejected()
    {
        var job = _items.Add("Job", "ns/j", "status: {failed: 1}");
        AddPod(job, "a", Exited);
        _items.Add("Event", "ns/e", "type: Warning, reason: FailedCreate, message: exceeded quota, "
            + $"lastTimestamp: '2026-01-01T00:59:00Z', involvedObject: {{uid: {job.Uid}}}");

        Assert.Equal("Waiting cannot create pods: exceeded quota", Problems());
    }

    [Theory]
    [InlineData("reason: DeadlineExceeded", "It exceeded its time limit of 15 s.")]
    [InlineData("reason: Evicted, message: The node was low on memory.", "It was stopped: The node was low on memory.")]
    public void The_reason_of_a_pod_comes_before_its_exit_code(string status, string expected)
    {
        _items.Add("Pod", "ns/p", $"spec: {{activeDeadlineSeconds: 15}}, status: {{{Exited}, {status}}}");
        Assert.Equal($"JobFailed failed: {expected}", Problems());
    }

    [Theory]
    [InlineData("Failed", "labels: {}", true, true)]
    [InlineData("Failed", "labels: {}", false, true)]
    [InlineData("Failed", "labels: {controlplane.dev/job: j}", true, true)]
    [InlineData("TerminatingOrFailed", "labels: {}", true, false)]
    public void A_lost_pod_is_a_problem_while_it_blocks_its_successor(
        string policy, string metadata, bool seesNodes, bool blocks)
    {
        if (seesNodes) _items.Add("Node", "n1", "status: {conditions: [{type: Ready, status: Unknown}]}");
        var job = _items.Add("Job", "ns/j", $"spec: {{podReplacementPolicy: {policy}}}", metadata);
        _items.Add("Pod", "ns/a", $"spec: {{nodeName: n1}}, status: {{{Running}}}",
            $"{GivenItems.OwnedBy(job)}, deletionTimestamp: '2026-01-01T00:10:00Z'");

        Assert.Equal(blocks, Problems().Contains("power it off and run: kubectl taint node n1 "));
    }

    private void AddPod(ResourceObject job, string name, string status) =>
        _items.Add("Pod", $"ns/{name}", $"status: {{{status}}}", GivenItems.OwnedBy(job));

    private string Problems() => string.Join(
        '\n', new ClusterSnapshot(_items, Now).Problems.Select(one => $"{one.Rank} {one.What}: {one.Reason}"));
}
