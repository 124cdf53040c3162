using System.Net.WebSockets;
using System.Text.Json.Nodes;
using ControlPlane.Api.Wire;
using static ControlPlane.Tests.Agent.TestAgent;

namespace ControlPlane.Tests.Agent.Streams;

/// <summary>Tests exec sessions as an API server requests them from an agent.</summary>
public sealed class SessionTests : IAsyncLifetime
{
    private readonly FakeStreams _streams = new();
    private TestAgent _agent = null!;
    private WebSocket _stream = null!;

    public async ValueTask InitializeAsync()
    {
        _agent = new(change: _streams.Attach);
        await _agent.Host.StartAsync(default);
        _agent.Api.AddPod("a", Sh("exec sleep 1000", container: main =>
            main["env"] = new JsonArray(new JsonObject { ["name"] = "COLOUR", ["value"] = "blue" })));
        await _agent.UntilAsync("a", "Running");
        _stream = await _streams.NextAsync();
        await FakeStreams.ReceiveAsync(_stream);
    }

    public async ValueTask DisposeAsync()
    {
        _stream.Dispose();
        await _agent.DisposeAsync();
        _streams.Dispose();
    }

    [Fact]
    public async Task An_exec_has_the_environment_of_its_container_and_reports_its_exit_code()
    {
        using var session = await OpenAsync(Run("sh", "-c", "cat; echo $COLOUR; echo wrong >&2; exit 3"));
        await FakeStreams.SendAsync(session, PodSession.Input, "typed\n");
        await FakeStreams.SendAsync(session, PodSession.End, "\0");
        var texts = await FakeStreams.ReadSessionAsync(session, "ExitCode");
        Assert.Equal(("typed\nblue\n", "wrong\n"), (texts[PodSession.Output], texts[PodSession.Errors]));
        var status = JsonNode.Parse(texts[PodSession.Status])!;
        Assert.Equal(("NonZeroExitCode", "3"),
            ((string?)status["reason"], (string?)status["details"]!["causes"]![0]!["message"]));
    }

    [Fact]
    public async Task An_exec_with_a_terminal_gets_its_size_and_can_be_ended_from_the_keyboard()
    {
        using var session = await OpenAsync(Run("sh") with { HasTerminal = true });
        await FakeStreams.SendAsync(session, PodSession.Resize, """{"Width":101,"Height":32}""");
        await FakeStreams.SendAsync(session, PodSession.Input, "stty size; echo $((40 + 2))\n");
        Assert.Contains("32 101", (await FakeStreams.ReadSessionAsync(session, "42"))[PodSession.Output]);
        await FakeStreams.SendAsync(session, PodSession.Input, "\u0004");
        Assert.Contains("Success", (await FakeStreams.ReadSessionAsync(session, "Success"))[PodSession.Status]);
    }

    [Fact]
    public async Task A_missing_executable_is_named()
    {
        using var session = await OpenAsync(Run("no-such-program"));
        Assert.Contains("exec: \\u0022no-such-program\\u0022: executable file not found in $PATH",
            (await FakeStreams.ReadSessionAsync(session, "500"))[PodSession.Status]);
    }

    [Fact]
    public async Task A_container_that_does_not_run_is_rejected()
    {
        _agent.Api.AddPod("b", Sh("exit 0"));
        await _agent.UntilAsync("b", "Succeeded");
        var (session, rejection) = await _streams.OpenSessionAsync(_stream, Run("ls") with { PodUid = UidOf("b") });
        session.Dispose();
        Assert.Equal("unable to upgrade connection: container not found (\"main\")", rejection!.Message);
    }

    private async Task<WebSocket> OpenAsync(SessionRequest request)
    {
        var (session, rejection) = await _streams.OpenSessionAsync(_stream, request);
        Assert.Null(rejection);
        return session;
    }

    private string UidOf(string pod) => (string)_agent.Pod(pod)!["metadata"]!["uid"]!;

    private SessionRequest Run(params string[] command) => new()
    {
        Namespace = "default",
        Pod = "a",
        PodUid = UidOf("a"),
        Container = "main",
        Command = [.. command],
        HasInput = true,
    };
}
