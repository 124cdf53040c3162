using System.Net;
using ControlPlane.ApiServer.Authentication;
using Microsoft.AspNetCore.Http;

namespace ControlPlane.ApiServer.Auditing;

/// <summary>Where an audited request came from.</summary>
/// <param name="Via">The listener or route, such as <c>dashboard</c>. Null for an ordinary API request.</param>
/// <param name="Addresses">Ends with the peer's address. The client can forge the others.</param>
public sealed record AuditOrigin(string? Via, IReadOnlyList<string> Addresses, string UserAgent)
{
    private const int ForwardedCountMax = 8;

    private static readonly AsyncLocal<AuditOrigin?> Ambient = new();

    /// <summary>The key of <see cref="Impersonator"/> in a request's items.</summary>
    internal static readonly object ImpersonatorItem = new();

    internal static AuditOrigin InProcess { get; } = new("in-process", [], "");

    /// <summary>The origin of the in-process calls that another listener makes for its users.</summary>
    public static AuditOrigin? Current
    {
        get => Ambient.Value;
        set => Ambient.Value = value;
    }

    /// <summary>The authenticated user, if the request runs as another one.</summary>
    internal Caller? Impersonator { get; init; }

    /// <summary>The client's <c>Audit-ID</c>, or null. It can be forged, and need not be unique.</summary>
    internal string? Id { get; init; }

    public static AuditOrigin Of(HttpContext http, string? via)
    {
        var addresses = http.Request.Headers.GetCommaSeparatedValues("X-Forwarded-For")
            .Where(text => IPAddress.IsValid(text)).Take(ForwardedCountMax).ToList();
        if (http.Connection.RemoteIpAddress is { } peer)
        {
            addresses.Add((peer.IsIPv4MappedToIPv6 ? peer.MapToIPv4() : peer).ToString());
        }

        var agent = http.Request.Headers.UserAgent.ToString();
        return new(via, addresses, agent[..Math.Min(agent.Length, 1024)])
        {
            // For long polling, SignalR copies the items into a dictionary that throws on a missing key.
            Impersonator = http.Items.TryGetValue(ImpersonatorItem, out var caller) ? caller as Caller : null,
            // It is returned in a response header. The operations within a stream each get their own.
            Id = via is null or "registry" && http.Request.Headers["Audit-ID"] is [{ Length: > 0 and <= 64 } id]
                && !id.AsSpan().ContainsAnyExceptInRange(' ', '~') ? id : null,
        };
    }
}
