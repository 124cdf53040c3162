using System.Globalization;
using System.Text;

namespace ControlPlane.IngressProxy.Listeners;

/// <summary>Reads the host name of a TLS handshake.</summary>
internal static class ServerNames
{
    private static readonly IdnMapping Punycode = new() { AllowUnassigned = true };

    /// <summary>Returns the name in Punycode, as clients send it and Ingresses have it. .NET decodes it.</summary>
    public static string AsSent(string? decoded)
    {
        if (decoded is null) return "";
        if (Ascii.IsValid(decoded)) return decoded;
        try
        {
            return Punycode.GetAscii(decoded);
        }
        catch (ArgumentException)
        {
            // Not a host name, so it matches only an Ingress without hosts.
            return decoded;
        }
    }
}
