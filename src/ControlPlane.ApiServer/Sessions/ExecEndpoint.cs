using System.Collections.Immutable;
using System.Net.WebSockets;
using ControlPlane.Api.Wire;
using ControlPlane.ApiServer.Http;
using ControlPlane.ApiServer.Logs;
using Microsoft.AspNetCore.Http;

namespace ControlPlane.ApiServer.Sessions;

/// <summary>
/// Serves <c>pods/exec</c> and <c>pods/attach</c> by relaying a process's streams between the client and the pod's
/// agent.
/// </summary>
internal sealed class ExecEndpoint(AgentSessions sessions, CancellationToken stopping)
{
    // Version 5 can signal the end of stdin. Agent sessions use its message format.
    private static readonly ImmutableArray<string> InSocket =
    [
        "v5.channel.k8s.io", "v4.channel.k8s.io", "v4.base64.channel.k8s.io", "channel.k8s.io", "base64.channel.k8s.io",
    ];

    private const string InSpdy = "v4.channel.k8s.io";

    public Task AttachAsync(HttpContext http, ResourceKey key) => RelayAsync(http, key, []);

    public Task ExecuteAsync(HttpContext http, ResourceKey key)
    {
        var command = http.Request.Query["command"].OfType<string>().ToImmutableArray();
        if (command.IsEmpty) throw ApiErrors.BadRequest("you must specify at least one command for the container");
        return RelayAsync(http, key, command);
    }

    public async Task RunTerminalAsync(ResourceKey key, string container, ImmutableArray<string> command,
        WebSocket client, CancellationToken cancellationToken)
    {
        var streams = new ProcessStreams(HasInput: true, HasOutput: true, HasErrors: false, HasTerminal: true);
        await using var session = await OpenAsync(key, container, command, streams, cancellationToken);
        await SocketRelay.RunAsync(new(client, InSocket[0]), session, streams, cancellationToken);
    }

    private async Task RelayAsync(HttpContext http, ResourceKey key, ImmutableArray<string> command)
    {
        var query = http.Request;
        var streams = new ProcessStreams(
            query.Flag("stdin"), query.Flag("stdout"), query.Flag("stderr"), query.Flag("tty"));
        if (!streams.HasAny) throw ApiErrors.BadRequest("you must specify at least 1 of stdin, stdout, stderr");
        var upgrade = ClientUpgrade.Of(http, InSocket, InSpdy);
        using var ending = CancellationTokenSource.CreateLinkedTokenSource(http.RequestAborted, stopping);
        await using var session = await OpenAsync(key, query.Text("container"), command, streams, ending.Token);
        if (upgrade.IsSpdy)
        {
            await using var connection = await upgrade.AcceptSpdyAsync(http);
            await new SpdyRelay(connection, session, streams).RunAsync(ending.Token);
        }
        else
        {
            using var socket = await upgrade.AcceptSocketAsync(http);
            var client = new ChannelSocket(socket, upgrade.Protocol);
            // Kubernetes signals the open connection with an empty message on the lowest channel that it writes.
            var first = streams switch
            {
                { HasOutput: true } => PodSession.Output,
                { HasErrors: true } => PodSession.Errors,
                _ => PodSession.Status,
            };
            await client.SendAsync(first, default, ending.Token);
            await SocketRelay.RunAsync(client, session, streams, ending.Token);
        }
    }

    private Task<AgentSession> OpenAsync(ResourceKey key, string container, ImmutableArray<string> command,
        ProcessStreams streams, CancellationToken cancellationToken) => sessions.OpenAsync(key, pod => new()
        {
            Namespace = key.Namespace!,
            Pod = key.Name,
            PodUid = pod.Metadata().Text("uid"),
            Container = LogContainer.Choose(pod, key.Name, container),
            Command = command,
            HasInput = streams.HasInput,
            HasTerminal = streams.HasTerminal,
        }, cancellationToken);
}

/// <summary>The standard streams that a client requested.</summary>
internal readonly record struct ProcessStreams(bool HasInput, bool HasOutput, bool HasErrors, bool HasTerminal)
{
    public bool HasAny => HasInput || HasOutput || HasErrors;

    /// <summary>Whether the client asked for this output channel.</summary>
    public bool Includes(byte channel) =>
        channel == PodSession.Output ? HasOutput : channel == PodSession.Errors && HasErrors;
}
