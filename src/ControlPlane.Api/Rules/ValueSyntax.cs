using System.Globalization;
using ControlPlane.Api.Schemas;

namespace ControlPlane.Api.Rules;

/// <summary>Syntax rules for ports, addresses and paths. Each returns null for a valid value. Object names and labels
/// are in <see cref="ObjectNames"/>.</summary>
internal static class ValueSyntax
{
    /// <summary>Checks an IANA service name.</summary>
    public static string? PortName(string name)
    {
        if (name.Length > 15) return "must be no more than 15 characters";
        if (!name.All(letter => char.IsAsciiLetterLower(letter) || char.IsAsciiDigit(letter) || letter == '-'))
        {
            return "must contain only alpha-numeric characters (a-z, 0-9), and hyphens (-)";
        }

        if (!name.Any(char.IsAsciiLetterLower)) return "must contain at least one letter (a-z)";
        if (name.Contains("--", StringComparison.Ordinal)) return "must not contain consecutive hyphens";
        return name[0] == '-' || name[^1] == '-' ? "must not begin or end with a hyphen" : null;
    }

    /// <summary>Checks a port number, or a port name where the field is an <c>IntOrString</c>.</summary>
    public static void Port(this ObjectCheck check, string field)
    {
        check.Between(field, 1, 65535);
        check.Syntax(field, PortName);
    }

    /// <summary>Checks that a field is a non-negative number or percentage.</summary>
    /// <returns>The number or percentage, or null if the field is absent or has neither form.</returns>
    public static long? CountOrPercentage(this ObjectCheck check, string field)
    {
        if (!check.Has(field)) return null;
        check.NotNegative(field);
        if (check.Number(field) is { } count) return count;
        if (check.Text(field) is [.. var digits, '%'] && int.TryParse(digits, NumberStyles.None, null, out var percent))
        {
            return percent;
        }

        check.Invalid(
            field, "a valid percent string must be a numeric string followed by an ending '%' (e.g. '1%', or '93%')");
        return null;
    }

    /// <summary>Checks that a field is a domain-prefixed path such as <c>acme.io/foo</c>.</summary>
    public static void DomainPrefixedPath(this ObjectCheck check, string field, int lengthMax)
    {
        check.Syntax(field, name =>
            name.Split('/', 2) is [[_, ..] domain, [_, ..]] && !name.AsSpan().ContainsAnyExceptInRange('!', '~')
                ? ObjectNames.Dns1123SubdomainProblem(domain)
                : "must be a domain-prefixed path (such as \"acme.io/foo\")");
        check.AtMost(field, lengthMax);
    }

    public static string? IpAddress(string text) => NetworkAddress.TryParse(text, out _)
        ? null
        : "must be a valid IP address, (e.g. 10.9.8.7 or 2001:db8::ffff)";

    /// <summary>Checks that an address is routable, that is, not unspecified, loopback or link-local.</summary>
    public static string? RoutableAddress(string text)
    {
        if (!NetworkAddress.TryParse(text, out var address)) return IpAddress(text);
        if (address.BitCount == 128 && address.Value >> 32 == 0xffff) address = new(address.Value & uint.MaxValue, 32);
        if (address.Value == 0) return $"may not be unspecified ({text})";
        if (IsIn(address, "127.0.0.0/8", "::1/128")) return "may not be in the loopback range (127.0.0.0/8, ::1/128)";
        if (IsIn(address, "169.254.0.0/16", "fe80::/10"))
        {
            return "may not be in the link-local range (169.254.0.0/16, fe80::/10)";
        }

        return IsIn(address, "224.0.0.0/24", "ff02::/16")
            ? "may not be in the link-local multicast range (224.0.0.0/24, ff02::/10)"
            : null;
    }

    public static string? Cidr(string text) => NetworkRange.TryParse(text, out _)
        ? null
        : "must be a valid CIDR value, (e.g. 10.9.8.0/24 or 2001:db8::/64)";

    public static string? PathWithoutBacksteps(string path) =>
        path.Split('/').Contains("..") ? "must not contain '..'" : null;

    /// <summary>Checks that a path stays within its base directory.</summary>
    public static string? DescendingPath(string path) =>
        path.StartsWith('/') ? "must be a relative path" : PathWithoutBacksteps(path);

    /// <summary>Checks a file path in an API volume, where names that start with <c>..</c> are reserved.</summary>
    public static string? VolumeFilePath(string path) => DescendingPath(path)
        ?? (path.StartsWith("..", StringComparison.Ordinal) ? "must not start with '..'" : null);

    /// <summary>Checks the name of a resource that a container can request.</summary>
    public static string? ContainerResourceName(string name) => ObjectNames.QualifiedNameProblem(name)
        ?? (name.Contains('/') || name is "cpu" or "memory" or "ephemeral-storage" || IsHugePages(name)
            ? null
            : "must be a standard resource type or fully qualified");

    public static bool IsHugePages(string resource) => resource.StartsWith("hugepages-", StringComparison.Ordinal);

    private static bool IsIn(NetworkAddress address, string ipv4Range, string ipv6Range) =>
        NetworkRange.TryParse(address.BitCount == 32 ? ipv4Range : ipv6Range, out var range) && range.Contains(address);
}
