using System.Net;

namespace ControlPlane.Server.Configuration;

/// <summary>Parses the addresses in command-line flags.</summary>
internal static class Addresses
{
    /// <exception cref="FormatException">
    /// The value is not a listen address. The message gives an example.
    /// </exception>
    public static IPEndPoint ParseListenAddress(string text)
    {
        var (host, port) = Split(text);
        if (host is "localhost") return new(IPAddress.Loopback, port);
        if (host is "" or "*") return new(IPAddress.Any, port);
        return IPAddress.TryParse(host, out var address)
            ? new(address, port)
            : throw new FormatException($"\"{host}\" is not an IP address; listen "
                + $"on an address such as 127.0.0.1:{port} or 0.0.0.0:{port}");
    }

    /// <summary>Parses a list of CORS origins: scheme, host and port, without a path.</summary>
    /// <exception cref="FormatException">An entry is not an origin. The message gives an example.</exception>
    public static IReadOnlyCollection<string> ParseOrigins(string text)
    {
        var origins = text.Split(',', StringSplitOptions.TrimEntries | StringSplitOptions.RemoveEmptyEntries);
        foreach (var origin in origins)
        {
            if (Uri.TryCreate(origin, UriKind.Absolute, out var page) && page.Scheme is "http" or "https"
                && page.GetLeftPart(UriPartial.Authority).Equals(origin, StringComparison.OrdinalIgnoreCase))
            {
                continue;
            }

            throw new FormatException($"\"{origin}\" is not an origin; specify scheme, host and port,"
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

    /// <summary>Checks a <c>HOST:PORT</c> whose host may be a name.</summary>
    /// <exception cref="FormatException">It has no valid port.</exception>
    public static string RequirePort(string text)
    {
        _ = Split(text);
        return text;
    }

    private static (string Host, int Port) Split(string text)
    {
        var colon = text.LastIndexOf(':');
        if (colon < 0 || !int.TryParse(text[(colon + 1)..], out var port) || port is < 0 or > 65535)
        {
            throw new FormatException(
                "expected HOST:PORT with a port of 0 to 65535, such as 127.0.0.1:6443");
        }

        return (text[..colon].Trim('[', ']'), port);
    }
}
