using System.Collections.Immutable;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Apps.Following;
using ControlPlane.Apps.Sessions;
using Microsoft.Extensions.Time.Testing;

namespace ControlPlane.Tests.Apps;

public sealed class ResponseCheckTests
{
    [Theory]
    [InlineData("200", false, "passed at 1")]
    [InlineData("404", false, "passed at 1")]
    [InlineData("refused 500 200", false, "passed at 3")]
    [InlineData("500", false, "failed at 4")]
    [InlineData("500", true, "failed at 31")]
    [InlineData("404", true, "failed at 31")]
    [InlineData("404 404 200", true, "passed at 3")]
    [InlineData("503", false, "waiting")]
    [InlineData("closed", false, "waiting")]
    [InlineData("refused", false, "waiting")]
    public async Task A_pod_passes_below_500_and_fails_once_an_error_lasts(
        string responses, bool hasHealthPath, string outcome) =>
        Assert.Equal(outcome, await OutcomeAsync(responses, hasHealthPath, isReady: false));

    [Theory]
    [InlineData("500", "failed at 4")]
    [InlineData("closed", "waiting")]
    [InlineData("refused", "skipped at 6")]
    public async Task A_ready_pod_passes_without_a_response_only_if_the_client_cannot_reach_it(
        string responses, string outcome) =>
        Assert.Equal(outcome, await OutcomeAsync(responses, hasHealthPath: false, isReady: true));

    [Theory]
    [InlineData("HTTP/1.0 500 Oops\r\nA: b\r\n\r\nno table\n", "500 Oops|no table")]
    [InlineData("HTTP/1.1 103 Early Hints\r\nLink: a\r\n\r\nHTTP/1.1 502\r\n\r\n", "502|")]
    [InlineData("HTTP/1.1 500 X\r\ntransfer-encoding: chunked\r\n\r\n2\r\nno\r\n0\r\n\r\n", "500 X|no")]
    [InlineData("HTTP/1.1 103 Early Hints\r\n", null)]
    [InlineData("HTTP/1.1 50", null)]
    [InlineData("SSH-2.0 200 OK\r\n", null)]
    public void Only_the_whole_status_line_of_a_final_response_counts(string bytes, string? shown) => Assert.Equal(
        shown, ForwardedRequest.Parse(bytes) is { } parsed ? $"{parsed.Text}|{string.Concat(parsed.Body)}" : null);

    // The last response repeats.
    private static async Task<string> OutcomeAsync(string responses, bool hasHealthPath, bool isReady)
    {
        var time = new FakeTimeProvider();
        var remaining = new Queue<string>(responses.Split(' '));
        var pod = PodOf(isReady);
        await using var check = new ResponseCheck((_, _, _, _) => Task.FromResult(Next()), hasHealthPath, time);
        for (var second = 1; second < 60; second++)
        {
            // One call sends the request, and the next one reads its response.
            check.Advance(pod);
            if (check.Advance(pod)) return $"{(check.SkipReason is null ? "passed" : "skipped")} at {second}";
            if (check.HasFailed(pod)) return $"failed at {second}";
            time.Advance(TimeSpan.FromSeconds(1));
        }

        return "waiting";

        PodReply Next()
        {
            var text = remaining.Count > 1 ? remaining.Dequeue() : remaining.Peek();
            return new(int.TryParse(text, out var status) ? status : null, text) { IsUnreachable = text == "refused" };
        }
    }

    private static Pod PodOf(bool isReady) => new()
    {
        Metadata = new()
        {
            Uid = "1",
            Annotations = ImmutableDictionary<string, string>.Empty.Add(StartupRequest.Annotation, "shop.test/"),
        },
        Spec = new() { Containers = [new() { Ports = [new() { Name = "http", Port = 80 }] }] },
        Status = new() { Phase = PodPhase.Running, Conditions = [new() { Type = "Ready", Status = $"{isReady}" }] },
    };
}
