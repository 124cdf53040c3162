using System.Collections.Immutable;
using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.Roles;

namespace ControlPlane.ApiServer.Authorization;

/// <summary>Reads, writes and evaluates RBAC rules. Pure.</summary>
internal static class PolicyRules
{
    /// <summary>Reads the rules of a Role or ClusterRole.</summary>
    public static ImmutableArray<PolicyRule> Of(JsonObject role) => [.. role.Items("rules").Select(Read)];

    public static JsonObject ToDocument(this PolicyRule rule)
    {
        var document = new JsonObject();
        document.SetTexts("verbs", rule.Verbs);
        document.SetTexts("apiGroups", rule.ApiGroups);
        document.SetTexts("resources", rule.Resources);
        document.SetTexts("resourceNames", rule.ResourceNames);
        document.SetTexts("nonResourceURLs", rule.NonResourceURLs);
        return document;
    }

    /// <summary>Returns whether any rule allows a request, ignoring its namespace. Does not allocate.</summary>
    public static bool Allow(this ImmutableArray<PolicyRule> rules, in AccessRequest request)
    {
        foreach (var rule in rules)
        {
            if (rule.Allows(request)) return true;
        }

        return false;
    }

    /// <summary>Returns the single permissions of a rule that the held rules do not cover.</summary>
    /// <remarks>Lazy. A rule has one permission per combination of verb, group, resource and name.</remarks>
    public static IEnumerable<AccessRequest> Missing(this ImmutableArray<PolicyRule> held, PolicyRule wanted)
    {
        // A rule for the name "" matches requests without a name, but it does not cover all names.
        ImmutableArray<PolicyRule> forAllNames = [.. held.Where(rule => rule.ResourceNames.IsEmpty)];
        return PermissionsOf(wanted).Where(one => !(one.Name is null ? forAllNames : held).Allow(one));
    }

    /// <summary>Returns the number of single permissions in a rule.</summary>
    public static double PermissionCount(this PolicyRule rule) => rule.Verbs.Length * (rule.NonResourceURLs.Length
        + ((double)rule.ApiGroups.Length * rule.Resources.Length * Math.Max(1, rule.ResourceNames.Length)));

    private static PolicyRule Read(JsonObject rule) => new()
    {
        Verbs = [.. rule.Texts("verbs")],
        ApiGroups = [.. rule.Texts("apiGroups")],
        Resources = [.. rule.Texts("resources")],
        ResourceNames = [.. rule.Texts("resourceNames")],
        NonResourceURLs = [.. rule.Texts("nonResourceURLs")],
    };

    private static IEnumerable<AccessRequest> PermissionsOf(PolicyRule rule)
    {
        var names = rule.ResourceNames.Cast<string?>().DefaultIfEmpty();
        var resources =
            from apiGroup in rule.ApiGroups
            from resource in rule.Resources
            let parts = resource.Split('/', 2)
            from name in names
            from verb in rule.Verbs
            select new AccessRequest(verb, apiGroup, parts[0], parts.ElementAtOrDefault(1), null, name, "");
        return resources.Concat(
            rule.NonResourceURLs.SelectMany(path => rule.Verbs.Select(verb => AccessRequest.ForPath(verb, path))));
    }

    private static bool Allows(this PolicyRule rule, in AccessRequest request)
    {
        if (!Has(rule.Verbs, request.Verb)) return false;
        if (!request.IsResource) return HasPath(rule.NonResourceURLs, request.Path);
        return Has(rule.ApiGroups, request.Group) && HasResource(rule.Resources, request.Resource, request.Subresource)
            && (rule.ResourceNames.IsEmpty || rule.ResourceNames.Contains(request.Name ?? ""));
    }

    private static bool Has(ImmutableArray<string> patterns, string value)
    {
        foreach (var pattern in patterns)
        {
            if (pattern == value || pattern == "*") return true;
        }

        return false;
    }

    private static bool HasResource(ImmutableArray<string> patterns, string resource, string? subresource)
    {
        if (subresource is null) return Has(patterns, resource);
        foreach (var pattern in patterns)
        {
            if (pattern == "*") return true;
            var slash = pattern.Length - subresource.Length - 1;
            if (slash < 0 || pattern[slash] != '/' || !pattern.AsSpan().EndsWith(subresource)) continue;
            var parent = pattern.AsSpan(0, slash);
            if (parent is "*" || parent.SequenceEqual(resource)) return true;
        }

        return false;
    }

    private static bool HasPath(ImmutableArray<string> patterns, string path)
    {
        foreach (var pattern in patterns)
        {
            if (pattern.EndsWith('*') ? path.AsSpan().StartsWith(pattern.AsSpan().TrimEnd('*')) : pattern == path)
            {
                return true;
            }
        }

        return false;
    }
}
