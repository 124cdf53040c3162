using ControlPlane.Api.Kinds.Ingresses;
using Microsoft.AspNetCore.Http;

namespace ControlPlane.IngressProxy.Routing;

/// <summary>
/// The paths of a host that have access rules. They match more loosely than routes do, because a pod behind the open
/// <c>/</c> may take <c>/ADMIN</c>, <c>/admin;x</c> or <c>/admin.json</c> for the protected <c>/admin</c>.
/// </summary>
internal sealed class RestrictedPaths
{
    // These bound the work for one request. Ingresses beyond their budget protect their paths too.
    private const int EntriesMax = 2 * IngressClaims.SizeMax, PoliciesMax = 8;

    private readonly List<Entry> _entries = [];

    public void Add(IngressPath path, int precedence, IngressPolicy policy)
    {
        if (_entries.Count > EntriesMax) return;
        var text = path.Path ?? "";
        _entries.Add(new(Fold(text), path.PathType, PrefixPattern.Parse(text), precedence, policy));
    }

    /// <summary>Adds the policies that cover a path, unless its route is more specific than theirs.</summary>
    /// <exception cref="BadHttpRequestException">There are too many to evaluate.</exception>
    public void Collect(string path, ProxyRoute? route, bool usesPatterns, List<IngressPolicy> policies)
    {
        if (_entries.Count > EntriesMax) throw TooMany();
        var folded = Fold(path);
        foreach (var entry in _entries)
        {
            if (entry.YieldsTo(route) || policies.Contains(entry.Policy)) continue;

            // In nginx, these match more than whole segments.
            var isPattern = usesPatterns || entry.PathType is not ("Exact" or "Prefix");
            var matchesPattern = isPattern && (entry.Pattern.Matches(path) || entry.Pattern.Matches(folded));
            if (matchesPattern || entry.Covers(folded)) policies.Add(entry.Policy);
            if (policies.Count > PoliciesMax) throw TooMany();
        }
    }

    private static BadHttpRequestException TooMany() => new("too many access rules apply; remove some Ingresses", 403);

    /// <summary>Drops what some servers do: all after a NUL, parameters, spaces, and empty and dot segments.</summary>
    public static string Fold(string path)
    {
        List<string> kept = [""];
        foreach (var segment in path.Split('\0', 2)[0].Split('/'))
        {
            var name = segment.Split(';', 2)[0].Trim();
            if (name == ".." && kept.Count > 1) kept.RemoveAt(kept.Count - 1);
            if (name is not ("" or "." or "..")) kept.Add(name);
        }

        return string.Join('/', kept);
    }

    private sealed record Entry(
        string Folded, string? PathType, PrefixPattern Pattern, int Precedence, IngressPolicy Policy)
    {
        // The text of /api(/|$)(.*) is longer than that of /api/admin, but it is not more specific.
        public bool YieldsTo(ProxyRoute? route) => route is not null && Precedence < route.Precedence
            && (route.Pattern is null || Pattern.Prefix.Length <= route.Pattern.Prefix.Length);

        public bool Covers(string folded)
        {
            if (!folded.StartsWith(Folded, StringComparison.OrdinalIgnoreCase)) return false;
            var rest = folded.AsSpan(Folded.Length);
            return rest is [] or ['.', ..] || (rest[0] == '/' && PathType != "Exact");
        }
    }
}
