using System.Net.WebSockets;
using ControlPlane.ApiServer.Http;
using ControlPlane.ApiServer.Spdy;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;

namespace ControlPlane.ApiServer.Sessions;

/// <summary>
/// The protocol upgrade that a client requests. Go programs and kubectl up to 1.29 use SPDY/3.1. Later versions use a
/// WebSocket, with SPDY tunneled in it for <c>port-forward</c>.
/// </summary>
/// <param name="IsSocket">True for a WebSocket; false for SPDY directly on the connection.</param>
/// <param name="Protocol">The negotiated subprotocol, or "" if the client offered none.</param>
internal readonly record struct ClientUpgrade(bool IsSocket, string Protocol)
{
    private const string Spdy = "SPDY/3.1";
    private const string SpdyInSocket = Spdy + "+";
    private const string ProtocolHeader = "X-Stream-Protocol-Version";

    /// <summary>Whether the client uses SPDY framing, directly or inside a WebSocket.</summary>
    public bool IsSpdy => !IsSocket || Protocol.StartsWith(SpdyInSocket, StringComparison.Ordinal);

    /// <param name="inSocket">The supported WebSocket subprotocols, in order of preference.</param>
    /// <param name="inSpdy">The supported SPDY protocol.</param>
    /// <exception cref="ApiException">400 if the client requests no supported upgrade.</exception>
    public static ClientUpgrade Of(HttpContext http, IReadOnlyList<string> inSocket, string inSpdy)
    {
        if (http.WebSockets.IsWebSocketRequest)
        {
            return new(true, WebSocketBody.ChooseProtocol(http, [.. inSocket, SpdyInSocket + inSpdy]));
        }

        if (http.Features.Get<IHttpUpgradeFeature>() is not { IsUpgradableRequest: true }
            || !http.Request.Headers.Upgrade.ToString().Equals(Spdy, StringComparison.OrdinalIgnoreCase))
        {
            throw ApiErrors.BadRequest("Upgrade request required");
        }

        var versions = http.Request.Headers[ProtocolHeader].SelectMany(line => (line ?? "").Split(','))
            .Select(version => version.Trim()).ToList();
        return versions.Contains(inSpdy)
            ? new(false, inSpdy)
            : throw ApiErrors.BadRequest($"unable to upgrade: none of the protocols [{string.Join(", ", versions)}] is"
                + $" served; ask for {inSpdy}");
    }

    public Task<WebSocket> AcceptSocketAsync(HttpContext http) => WebSocketBody.AcceptAsync(http, Protocol);

    public async Task<SpdyConnection> AcceptSpdyAsync(HttpContext http)
    {
        if (IsSocket)
        {
            return new(WebSocketStream.Create(
                await AcceptSocketAsync(http), WebSocketMessageType.Binary, closeTimeout: TimeSpan.FromSeconds(5)));
        }

        http.Response.Headers.Upgrade = Spdy;
        http.Response.Headers[ProtocolHeader] = Protocol;
        return new(await http.Features.GetRequiredFeature<IHttpUpgradeFeature>().UpgradeAsync());
    }
}
