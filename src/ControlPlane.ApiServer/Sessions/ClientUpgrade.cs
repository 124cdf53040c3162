using System.Net.WebSockets;
using ControlPlane.Api.Errors;
using ControlPlane.ApiServer.Http;
using ControlPlane.ApiServer.Spdy;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;

namespace ControlPlane.ApiServer.Sessions;

/// <summary>The way in which a client wants to go on after its request: kubectl up to 1.29 asks for SPDY/3.1, later
/// ones for a WebSocket, for <c>port-forward</c> with SPDY in it.</summary>
/// <param name="IsSocket">A WebSocket; else SPDY on the connection itself.</param>
/// <param name="Protocol">The chosen one of those that the client offers; "" if it offers none.</param>
internal readonly record struct ClientUpgrade(bool IsSocket, string Protocol)
{
    private const string Spdy = "SPDY/3.1";
    private const string SpdyInSocket = Spdy + "+";
    private const string ProtocolHeader = "X-Stream-Protocol-Version";

    /// <summary>Whether the frames are SPDY's, on the connection or in a WebSocket.</summary>
    public bool IsSpdy => !IsSocket || Protocol.StartsWith(SpdyInSocket, StringComparison.Ordinal);

    /// <param name="inSocket">Protocols served in a WebSocket, the best first.</param>
    /// <param name="inSpdy">The one served in SPDY frames.</param>
    /// <exception cref="ApiException">400: the client asks for no upgrade, or for none that is served.</exception>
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
