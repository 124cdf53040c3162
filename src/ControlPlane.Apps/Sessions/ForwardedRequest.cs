using System.Net.WebSockets;
using System.Text;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Quantities;
using ControlPlane.Apps.Following;
using ControlPlane.Cli.Runtime;
using ControlPlane.Client.Http;

namespace ControlPlane.Apps.Sessions;

/// <summary>
/// Sends a pod its startup request through <c>pods/portforward</c>. Through <c>pods/proxy</c>, the app's host would
/// have to be the host of the API request, and the server's errors would look like the app's.
/// </summary>
internal sealed class ForwardedRequest(ApiConnection connection)
{
    // The channels of v4.channel.k8s.io. Each starts with the port's two bytes.
    public const byte Data = 0;
    public const int PrefixBytes = 2;

    private const int ResponseSizeMaxBytes = 64 << 10;
    private const int BodyLinesMax = 10, LineLengthMax = 200;

    private static readonly TimeSpan Timeout = Saturating.Seconds(StartupRequest.TimeoutSeconds);

    // The status decides, so a body that never ends must not delay the release.
    private static readonly TimeSpan BodyTimeout = TimeSpan.FromSeconds(1);

    /// <inheritdoc cref="PodRequester"/>
    public async Task<PodReply> SendAsync(Pod pod, int port, StartupRequest request, CancellationToken stop)
    {
        using var limit = CancellationTokenSource.CreateLinkedTokenSource(stop);
        limit.CancelAfter(Timeout);
        using var response = new MemoryStream();
        using var error = new MemoryStream();
        var isConnected = false;
        var failure = new PodReply(null, "got no HTTP response");
        try
        {
            using var socket = await ConnectAsync(pod, port, limit.Token);
            isConnected = true;
            await socket.SendAsync((byte[])[Data, .. BytesOf(request)], WebSocketMessageType.Binary, true, limit.Token);
            await ReceiveAsync(socket, response, error, limit);
            if (error.Length > PrefixBytes) failure = new(null, TextOf(error)) { IsUnreachable = true };
        }
        catch (WebSocketException lost)
        {
            var remedy = ApiSockets.IsDenied(lost) ? " It needs access to pods/portforward" : "";
            failure = new(null, lost.Message + remedy) { IsUnreachable = true };
        }
        catch (OperationCanceledException) when (!stop.IsCancellationRequested)
        {
            failure = new(null, $"got no response in {Timeout.TotalSeconds} s") { IsUnreachable = !isConnected };
        }

        return Parse(TextOf(response)) ?? failure;
    }

    /// <returns>Null if the text does not start with the status line of a final response.</returns>
    internal static PodReply? Parse(string response)
    {
        var lines = response.ReplaceLineEndings("\n").Split('\n');
        if (lines.Length < 2) return null;
        if (lines[0].Split(' ', 3) is not [var version, var code, ..] || !int.TryParse(code, out var status)
            || !version.StartsWith("HTTP/", StringComparison.Ordinal))
        {
            return null;
        }

        var rest = lines.SkipWhile(line => line.Length > 0).Skip(1).ToList();
        if (status < 200) return Parse(string.Join('\n', rest));

        // Good enough for an excerpt: drops the size lines instead of decoding the chunks.
        var isChunked = lines.Contains("Transfer-Encoding: chunked", StringComparer.OrdinalIgnoreCase);
        var body = rest.Where(line => line.Trim().Length > 0 && !(isChunked && line.All(char.IsAsciiHexDigit)));
        return new(status, Excerpt.Of(lines[0][version.Length..].Trim(), LineLengthMax))
        {
            Body = [.. body.Take(BodyLinesMax).Select(line => Excerpt.Of(line, LineLengthMax))],
        };
    }

    public Task<WebSocket> ConnectAsync(Pod pod, int port, CancellationToken stop)
    {
        var url = $"ws{connection.CurrentServer.AbsoluteUri["http".Length..].TrimEnd('/')}/api/v1/namespaces/"
            + $"{pod.Metadata.Namespace}/pods/{pod.Metadata.Name}/portforward?ports={port}";
        return ApiSockets.ConnectAsync(
            connection.Config, new(url), Timeout, options => options.AddSubProtocol("v4.channel.k8s.io"), stop);
    }

    private static byte[] BytesOf(StartupRequest request)
    {
        var target = new Uri($"http://pod{request.Path}").PathAndQuery;
        var headers = string.Concat(request.Headers.Select(header => $"{header.Name}: {header.Value}\r\n"));
        return Encoding.ASCII.GetBytes($"GET {target} HTTP/1.1\r\n{headers}"
            + "User-Agent: controlplane-deploy\r\nAccept: */*\r\nConnection: close\r\n\r\n");
    }

    private static async Task ReceiveAsync(
        WebSocket socket, MemoryStream response, MemoryStream error, CancellationTokenSource limit)
    {
        var buffer = new byte[16 << 10];
        MemoryStream? channel = null;
        var hasStatus = false;
        while (response.Length < ResponseSizeMaxBytes)
        {
            var part = await socket.ReceiveAsync(buffer.AsMemory(), limit.Token);
            if (part.MessageType == WebSocketMessageType.Close) return;

            // Only the first fragment of a message starts with its channel.
            var start = channel is null && part.Count > 0 ? 1 : 0;
            if (start == 1) channel = buffer[0] == Data ? response : error;
            channel?.Write(buffer, start, part.Count - start);
            if (part.EndOfMessage) channel = null;
            if (hasStatus || Parse(TextOf(response)) is null) continue;
            hasStatus = true;
            limit.CancelAfter(BodyTimeout);
        }
    }

    private static string TextOf(MemoryStream channel) =>
        channel.Length <= PrefixBytes ? "" : Encoding.UTF8.GetString(channel.ToArray().AsSpan(PrefixBytes));
}
