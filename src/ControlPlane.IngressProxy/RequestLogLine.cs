using System.Globalization;
using System.Text;
using ControlPlane.IngressProxy.Upstreams;
using Microsoft.AspNetCore.Http;

namespace ControlPlane.IngressProxy;

/// <summary>Describes a request for an app's log. Of what the client sent, it has the method, host and path.</summary>
internal static class RequestLogLine
{
    private const int FieldLengthMax = 256;

    public static string Of(HttpContext context, ProxiedRequest request, int status, TimeSpan duration, string? error)
    {
        // Java's servers put a session ID after a semicolon.
        var path = request.Target.Split(['?', '#', ';'], 2)[0];
        var host = context.Request.Headers.Host.ToString();
        var line = string.Create(CultureInfo.InvariantCulture,
            $"{Escape(context.Request.Method)} {Escape(host)}{Escape(path)} status={status} "
            + $"duration={duration.TotalMilliseconds:0}ms client={request.Headers.Get("X-Real-IP")}");
        return error is null ? line : $"{line} error=\"{Escape(error)}\"";
    }

    private static string Escape(string text)
    {
        var escaped = new StringBuilder();
        foreach (var character in text.AsSpan(0, Math.Min(text.Length, FieldLengthMax)))
        {
            if (character is >= ' ' and <= '~' and not '"') escaped.Append(character);
            else escaped.Append(CultureInfo.InvariantCulture, $"%{(int)character:X2}");
        }

        return text.Length > FieldLengthMax ? $"{escaped}..." : escaped.ToString();
    }
}
