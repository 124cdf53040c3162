using ControlPlane.Agent.Pods;
using ControlPlane.Api.Kinds.Pods;
using Microsoft.Extensions.Time.Testing;

namespace ControlPlane.Tests.Agent;

public sealed class StartupCheckTests : IPodEventRecorder
{
    private string? _rejection;

    [Theory]
    [InlineData("200", false, "passed at 1")]
    [InlineData("404", false, "passed at 1")]
    [InlineData("502 500 200", false, "passed at 3")]
    [InlineData("500", false, "failed at 4")]
    [InlineData("500", true, "failed at 31")]
    [InlineData("404", true, "failed at 31")]
    [InlineData("404 404 200", true, "passed at 3")]
    [InlineData("503", false, "waiting")]
    public void A_pod_passes_below_500_and_fails_once_an_error_lasts(
        string responses, bool hasHealthPath, string outcome)
    {
        Assert.Equal(outcome, OutcomeOf(new(responses.Split(' ').Select(int.Parse)), hasHealthPath));
        if (_rejection is not null) Assert.EndsWith($"returned {responses}\n  no table", _rejection);
    }

    void IPodEventRecorder.RecordInput(Pod pod, PodInput input) => Assert.Fail("no input");

    void IPodEventRecorder.Failed(Pod pod, PodInput.Exited exit, string output) => Assert.Fail("no exit");

    void IPodEventRecorder.Killing(Pod pod, string container) => Assert.Fail("no kill");

    void IPodEventRecorder.ImageIgnored(Pod pod, string why) => Assert.Fail("no image");

    void IPodEventRecorder.RecordEvent(Pod pod, int container, string type, string reason, string message)
    {
        if (reason == StartupRequest.RejectedReason) _rejection = message;
    }

    // The last response repeats.
    private string OutcomeOf(Queue<int> responses, bool hasHealthPath)
    {
        var time = new FakeTimeProvider();
        var check = new StartupCheck(time, this);
        var request = new HttpGetAction { Path = "/" };
        var probe = hasHealthPath ? new Probe { HttpGet = request } : null;
        var pod = new Pod { Spec = new() { Containers = [new() { ReadinessProbe = probe }] } };
        for (var second = 1; second < 60; second++)
        {
            var status = responses.Count > 1 ? responses.Dequeue() : responses.Peek();
            if (check.Judge(pod, 0, request, status, "\nno table\r\n") is null) return $"passed at {second}";
            if (_rejection is not null) return $"failed at {second}";
            time.Advance(TimeSpan.FromSeconds(1));
        }

        return "waiting";
    }
}
