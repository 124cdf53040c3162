using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Commands;
using ControlPlane.Tests.Controllers.Scheduling;

namespace ControlPlane.Tests.Commands;

public sealed class PendingTextTests
{
    private static readonly DateTimeOffset Now = new(2026, 1, 1, 0, 2, 0, TimeSpan.Zero);

    [Fact]
    public void Pods_that_wait_for_one_reason_are_told_together_those_that_wait_longest_first()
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

            """, PendingText.Of(pods, hasNamespace: false, Now), ignoreLineEndingDifferences: true);
    }

    [Fact]
    public void Pods_of_several_namespaces_are_named_with_them()
    {
        Assert.StartsWith("ns/a has", PendingText.Of([PodOf("a")], hasNamespace: true, Now));
        Assert.Empty(PendingText.Of([PodOf("a", "{'nodeName':'n'}")], false, Now));
    }

    [Fact]
    public void All_is_well_only_when_no_pod_waits_anywhere()
    {
        Assert.Equal("All pods are scheduled.\n", PendingText.Summary(false, [PodOf("a", "{'nodeName':'n'}")], "in x"));
        Assert.Equal(
            "No pod in x is unscheduled.\n2 other pods are pending in ns; see: controlplane explain-pending -A\n",
            PendingText.Summary(false, [PodOf("a"), PodOf("b")], "in x"));
        Assert.Equal("No pod in x is unscheduled.\n", PendingText.Summary(false, null, "in x"));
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
