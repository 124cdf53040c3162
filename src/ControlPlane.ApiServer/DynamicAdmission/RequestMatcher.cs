using System.Collections.Immutable;
using System.Text.Json.Nodes;
using ControlPlane.Api.Selectors;
using ControlPlane.ApiServer.Admission;
using ControlPlane.ApiServer.Storage;

namespace ControlPlane.ApiServer.DynamicAdmission;

/// <summary>The rules and selectors of a webhook, a policy or a binding. Immutable.</summary>
internal sealed class RequestMatcher
{
    private readonly ImmutableArray<MatchRule> _rules;
    private readonly ImmutableArray<MatchRule> _excluded;
    private readonly bool _isEquivalent;
    private readonly LabelSelector _namespaces;
    private readonly LabelSelector _objects;

    /// <param name="match">A webhook or a <c>MatchResources</c>.</param>
    /// <param name="matchesAllWithoutRules">True for a binding, which only narrows its policy.</param>
    public RequestMatcher(JsonObject? match, bool matchesAllWithoutRules = false)
    {
        _rules = [.. match.Items("rules").Concat(match.Items("resourceRules")).Select(MatchRule.Of)];
        if (_rules.IsEmpty && matchesAllWithoutRules) _rules = [MatchRule.Everything];
        _excluded = [.. match.Items("excludeResourceRules").Select(MatchRule.Of)];
        _isEquivalent = match.Text("matchPolicy") != "Exact";
        _namespaces = LabelSelector.FromDocument(match.Object("namespaceSelector") ?? []);
        _objects = LabelSelector.FromDocument(match.Object("objectSelector") ?? []);
    }

    /// <summary>Returns false if no request for a target can match. Does not allocate.</summary>
    public bool MayMatch(in AdmissionTarget target)
    {
        foreach (var rule in _rules)
        {
            if (rule.MayMatch(target)) return true;
        }

        return false;
    }

    /// <returns>The version of the resource that matched, or null if the request does not match.</returns>
    public ResourceDescriptor? Match(ReviewedRequest request) =>
        Find(_rules, request) is { } resource && Find(_excluded, request) is null
            && (_objects.IsEverything || request.HasObjectMatching(_objects))
            && (_namespaces.IsEverything || request.LabeledNamespace is not { } space || _namespaces.Matches(space))
            ? resource
            : null;

    private ResourceDescriptor? Find(ImmutableArray<MatchRule> rules, ReviewedRequest request)
    {
        var target = request.Target;
        var mayMatch = false;
        foreach (var rule in rules)
        {
            if (!rule.MayMatch(target) || !rule.HasName(request.Name)) continue;
            if (rule.HasVersion(target.Resource)) return target.Resource;
            mayMatch = true;
        }

        if (!mayMatch || !_isEquivalent) return null;
        var stored = VersionConversion.StoredAs(target.Resource);
        var versions = request.Kinds.All
            .Where(other => other.Plural == stored.Plural && VersionConversion.StoredAs(other) == stored);
        return rules.Where(rule => rule.MayMatch(target) && rule.HasName(request.Name))
            .SelectMany(rule => versions.Where(rule.HasVersion)).FirstOrDefault();
    }

    private sealed record MatchRule(
        string[] Operations,
        string[] Groups,
        string[] Versions,
        (string Name, string Subresource)[] Resources,
        string Scope,
        string[] Names)
    {
        public static readonly MatchRule Everything = new(["*"], ["*"], ["*"], [("*", "*")], "*", []);

        public static MatchRule Of(JsonObject rule) => new(
            [.. rule.Texts("operations")], [.. rule.Texts("apiGroups")], [.. rule.Texts("apiVersions")],
            [.. rule.Texts("resources").Select(text => text.Split('/', 2))
                .Select(parts => (parts[0], parts.ElementAtOrDefault(1) ?? ""))],
            rule.Text("scope"), [.. rule.Texts("resourceNames")]);

        /// <summary>Ignores the version. It also ignores the group of events, which two groups serve.</summary>
        public bool MayMatch(in AdmissionTarget target)
        {
            var resource = target.Resource;
            if (!Has(Operations, ReviewedRequest.NameOf(target.Operation))
                || Scope == (resource.IsNamespaced ? "Cluster" : "Namespaced")
                || (!Has(Groups, resource.Group) && resource.Plural != "events"))
            {
                return false;
            }

            foreach (var (name, subresource) in Resources)
            {
                if ((name == "*" || name == resource.Plural)
                    && (subresource == "*" || subresource == (target.Subresource ?? "")))
                {
                    return true;
                }
            }

            return false;
        }

        public bool HasVersion(ResourceDescriptor resource) =>
            Has(Groups, resource.Group) && Has(Versions, resource.Version);

        public bool HasName(string name) => Names.Length == 0 || Array.IndexOf(Names, name) >= 0;

        private static bool Has(string[] values, string value) => values is ["*"] || Array.IndexOf(values, value) >= 0;
    }
}
