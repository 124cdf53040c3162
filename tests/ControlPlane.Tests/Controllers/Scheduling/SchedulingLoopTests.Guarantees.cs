using ControlPlane.Api.Kinds.PodDisruptionBudgets;
using ControlPlane.Api.Kinds.Pods;

namespace ControlPlane.Tests.Controllers.Scheduling;

/// <summary>The namespace <c>ns</c> borrows the capacity that is guaranteed to <c>gold</c>.</summary>
public sealed partial class SchedulingLoopTests
{
    [Theory]
    [InlineData("", "b", "c")]
    [InlineData("b", "a", "c")]
    [InlineData("b c", "a", "c")]
    [InlineData("a b c", "b", "c")]
    public async Task A_guarantee_prefers_unprotected_borrowers_and_caps_their_grace_period(
        string kept, string one, string other)
    {
        // Among equals, the youngest goes first.
        Borrow("guarantee", cpu: 4, "a", "b", "c");
        Protect(kept);
        StartWithGoldPods(2);
        Assert.Equal([$"{one} 30", $"{other} 30"], await UntilStoppedAsync(count: 2));
    }

    [Fact]
    public async Task Without_a_guarantee_a_budget_protects_a_borrower()
    {
        Borrow("limit", cpu: 2, "a", "b");
        Protect("a b");
        StartWithGoldPods(1);
        await AdvanceUntil(() => MessageOf(_api.Find<Pod>("gold", "g0")!) is not null);
        Assert.Empty(Stopped());
    }

    [Fact]
    public async Task A_borrower_that_is_already_terminating_does_not_outlast_the_cap()
    {
        Borrow("guarantee", cpu: 2, "a", "b");
        _api.Delete(new(Pod.Resource, "ns", "a"), new());
        StartWithGoldPods(1);
        await AdvanceUntil(() => Stopped() is ["a 30"]);
    }

    [Fact]
    public async Task A_nominated_borrower_does_not_hold_capacity_through_the_grace_period_of_its_victim()
    {
        Borrow("guarantee", cpu: 2, "a");
        AddPriority("high", 1);
        AddPod("high", Given.Requesting("2", "'priorityClassName':'high'"));
        Start();
        Assert.Equal(["a 9000"], await UntilStoppedAsync(count: 1));
        AddGoldPod(0);
        await AdvanceUntil(() => Stopped() is ["a 30"]);
    }

    [Fact]
    public async Task A_backlog_for_another_resource_does_not_cover_borrowed_capacity()
    {
        Borrow("guarantee", cpu: 2, "a", "b");
        var spec = Given.Requesting("8Gi").Replace("cpu", "memory");
        for (var number = 0; number < 8; number++) AddPod($"m{number}", spec);
        StartWithGoldPods(1);
        Assert.Equal(["b 30"], await UntilStoppedAsync(count: 1));
    }

    [Fact]
    public async Task A_pod_beyond_the_guarantee_does_not_keep_those_behind_it_from_capping_a_grace_period()
    {
        Borrow("guarantee", cpu: 2, "a");
        _api.Delete(new(Pod.Resource, "ns", "a"), new());
        _api.Create(Pod.Resource, Of("gold", Given.PodDocument("big", Given.Requesting("3"))));
        StartWithGoldPods(1);
        await AdvanceUntil(() => Stopped() is ["a 30"]);
    }

    // Fills one node for each pod.
    private void Borrow(string setting, int cpu, params string[] pods)
    {
        AddQueue("gold", $"{{'tier':'production','{setting}':{{'cpu':'{cpu}'}}}}", "gold");
        foreach (var pod in pods)
        {
            AddNode(pod, cpu: 2);
            _api.Create(Pod.Resource, Given.PodDocument(pod,
                Given.Requesting("2", $"'nodeName':'{pod}','terminationGracePeriodSeconds':9000"),
                labels: $"{{'app':'{pod}'}}"));
            _time.Advance(TimeSpan.FromSeconds(1));
        }
    }

    private void Protect(string pods)
    {
        foreach (var pod in pods.Split(' ', StringSplitOptions.RemoveEmptyEntries))
        {
            _api.Create(PodDisruptionBudget.Resource, Given.Parse($"{{'metadata':{{'name':'{pod}'}},"
                + $"'spec':{{'minAvailable':1,'selector':{{'matchLabels':{{'app':'{pod}'}}}}}}}}"));
        }
    }

    private void StartWithGoldPods(int count)
    {
        for (var number = 0; number < count; number++) AddGoldPod(number);
        Start();
    }

    private void AddGoldPod(int number) =>
        _api.Create(Pod.Resource, Of("gold", Given.PodDocument($"g{number}", Given.Requesting("2"))));

    private List<string> Stopped() => [.. _api.All<Pod>().Where(pod => pod.Metadata.IsBeingDeleted)
        .Select(pod => $"{pod.Metadata.Name} {pod.Metadata.DeletionGracePeriodSeconds}").Order()];

    private async Task<List<string>> UntilStoppedAsync(int count)
    {
        await AdvanceUntil(() => Stopped().Count >= count);
        return Stopped();
    }
}
