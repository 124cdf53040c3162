using System.Net;
using ControlPlane.Server.Messages;

namespace ControlPlane.Server.Configuration;

/// <summary>Parses the addresses in command-line flags.</summary>
internal static class Addresses
{
    /// <exception cref="UsageException">
    /// The value is not a listen address. The message names the flag and gives an example.
    /// </exception>
    public static IPEndPoint ParseListenAddress(string text, string flag)
    {
        var (host, port) = Split(text, flag);
        if (host is "localhost") return new(IPAddress.Loopback, port);
        if (host is "" or "*") return new(IPAddress.Any, port);
        return IPAddress.TryParse(host, out var address)
            ? new(address, port)
            : throw new UsageException($"{flag} {text}: \"{host}\" is not an IP address; listen "
                + $"on an address such as 127.0.0.1:{port} or 0.0.0.0:{port}");
    }

    /// <summary>Parses a list of CORS origins: scheme, host and port, without a path.</summary>
    /// <exception cref="UsageException">An entry is not an origin. The message gives an example.</exception>
    public static IReadOnlyCollection<string> ParseOrigins(string text, string flag)
    {
        var origins = text.Split(',', StringSplitOptions.TrimEntries | StringSplitOptions.RemoveEmptyEntries);
        foreach (var origin in origins)
        {
            if (Uri.TryCreate(origin, UriKind.Absolute, out var page) && page.Scheme is "http" or "https"
                && page.GetLeftPart(UriPartial.Authority).Equals(origin, StringComparison.OrdinalIgnoreCase))
            {
                continue;
            }

            throw new UsageException($"{flag}: \"{origin}\" is not an origin; specify scheme, host and port,"
                + " such as https://board.example.com");
        }

        return origins;
    }

    /// <summary>
    /// Converts a listen address to one that clients can connect to, by replacing a wildcard such as <c>0.0.0.0</c>.
    /// </summary>
    /// <param name="host">A name or address of this host.</param>
    public static Uri ToClientUrl(Uri listened, string host) =>
        listened.Host is "0.0.0.0" or "[::]" ? new UriBuilder(listened) { Host = host }.Uri : listened;

    private static (string Host, int Port) Split(string text, string flag)
    {
        var colon = text.LastIndexOf(':');
        if (colon < 0 || !int.TryParse(text[(colon + 1)..], out var port) || port is < 0 or > 65535)
        {
            throw new UsageException(
                $"{flag} {text}: expected HOST:PORT with a port of 0 to 65535, such as 127.0.0.1:6443");
        }

        return (text[..colon].Trim('[', ']'), port);
    }
}
