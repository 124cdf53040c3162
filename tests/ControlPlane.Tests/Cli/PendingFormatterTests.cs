using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Cli.Scheduling;
using ControlPlane.Tests.Controllers.Scheduling;

namespace ControlPlane.Tests.Cli;

public sealed class PendingFormatterTests
{
    private static readonly DateTimeOffset Now = new(2026, 1, 1, 0, 2, 0, TimeSpan.Zero);

    [Fact]
    public void The_JSON_has_each_pending_pod_with_its_reason()
    {
        Pod[] pods = [Waiting("a", "no room", "web", age: 60), PodOf("runs", "{'nodeName':'n'}")];
        Assert.Equal("""
            {"pods":[{"namespace":"ns","name":"a","owner":"ReplicaSet/web",
            "since":"2026-01-01T00:01:00Z","reason":"no room"}]}
            """.Replace("\n", ""), PendingFormatter.ToJson(pods, null).ToJsonString());
    }

    [Fact]
    public void Pending_pods_are_grouped_by_reason_longest_pending_first()
    {
        var pods = new List<Pod> { Waiting("alone", "no room", age: 60), PodOf("runs", "{'nodeName':'n'}") };
        for (var number = 0; number < 4; number++) pods.Add(Waiting($"web-{number}", "no room", "web", age: 10 + number));
        pods.Add(Waiting("web-9", "another reason", "web", age: 100));
        pods.Add(PodOf("gated", "{'schedulingGates':[{'name':'a.b/c'},{'name':'d'}]}", age: 110));
        pods.Add(PodOf("foreign", "{'schedulerName':'mine'}", age: 111));
        pods.Add(PodOf("new", age: 119));
        Assert.Equal("""
            4 pods of ReplicaSet web have been pending for up to 110s (web-0, web-1, web-2, ...):
              no room
            alone has been pending for 60s:
              no room
            web-9 has been pending for 20s:
              another reason
            gated has been pending for 10s:
              It is blocked until its scheduling gates are removed: a.b/c, d.
            foreign has been pending for 9s:
              It uses the scheduler "mine", which is not part of this server.
            new has been pending for 1s:
              The scheduler has not processed it yet.
            """.ReplaceLineEndings("\n").Split('\n'), PendingFormatter.Of(pods, hasNamespace: false, Now));
    }

    [Fact]
    public void Pods_from_several_namespaces_are_prefixed_with_their_namespace()
    {
        Assert.StartsWith("ns/a has", PendingFormatter.Of([PodOf("a")], hasNamespace: true, Now)[0]);
        Assert.Empty(PendingFormatter.Of([PodOf("a", "{'nodeName':'n'}")], false, Now));
    }

    [Fact]
    public void The_summary_reports_success_only_if_no_pod_is_pending_anywhere()
    {
        Assert.Equal(
            ["All pods are scheduled."], PendingFormatter.Summary(false, [PodOf("a", "{'nodeName':'n'}")], "in x"));
        Assert.Equal(
            ["No pod in x is unscheduled.", "2 other pods are pending in ns; see: controlplane explain-pending -A"],
            PendingFormatter.Summary(false, [PodOf("a"), PodOf("b")], "in x"));
        Assert.Equal(["No pod in x is unscheduled."], PendingFormatter.Summary(false, null, "in x"));
    }

    private static Pod Waiting(string name, string reason, string? owner = null, int age = 0)
    {
        var pod = PodOf(name, age: age);
        return pod with
        {
            Metadata = pod.Metadata with
            {
                OwnerReferences = owner is null
                    ? [] : [new() { Kind = "ReplicaSet", Name = owner, Controller = true }],
            },
            Status = new() { Conditions = [new() { Type = "PodScheduled", Status = "False", Message = reason }] },
        };
    }

    private static Pod PodOf(string name, string spec = "{}", int age = 0) => Given.Pod(name, spec, age: age).As<Pod>();
}
