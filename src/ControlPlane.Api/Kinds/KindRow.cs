using System.Collections.Immutable;
using ControlPlane.Api.Resources;
using ControlPlane.Api.Rules;
using ControlPlane.Api.Schemas;

namespace ControlPlane.Api.Kinds;

/// <summary>One entry of the kind table: a path, a typed view and rules.</summary>
internal sealed class KindRow
{
    private readonly ResourceDescriptor _resource;

    /// <param name="path">
    /// The API version and plural name, such as <c>apps/v1/deployments</c>. An unknown resource makes the first use of
    /// the table throw.
    /// </param>
    /// <param name="view">The typed view, or null if no code reads objects of this kind.</param>
    /// <param name="rules">Null if the kind has no rules beyond its schema.</param>
    /// <param name="subresources">The subresources to serve, such as <c>status</c>.</param>
    public KindRow(string path, Type? view = null, KindRules? rules = null, params ReadOnlySpan<string> subresources)
    {
        var slash = path.LastIndexOf('/');
        var kind = GroupVersionKind.From(path[..slash], "");
        var known = ResourceFacts.Of(kind.Group, kind.Version, path[(slash + 1)..]);
        var served = ImmutableArray.CreateBuilder<SubresourceDescriptor>();
        foreach (var name in subresources)
        {
            served.Add(known.Subresources.First(subresource => subresource.Name == name));
        }

        _resource = known with { Subresources = served.ToImmutable() };
        View = view;
        Rules = rules ?? KindRules.PlainFor(_resource);
        rules?.TypeValidation = document => TypeRuleTable.Check(document, SchemaCatalog.BuiltIn.Of(_resource));
        rules?.TypeWarnings = (document, warnings) => TypeWarningTable.All.Add(document, _resource, warnings);
    }

    /// <summary>The verbs to serve, or null for all that Kubernetes supports for the kind.</summary>
    public ImmutableArray<string>? Verbs { get; init; }

    public ResourceDescriptor Resource => Verbs is { } verbs ? _resource with { Verbs = verbs } : _resource;

    public Type? View { get; }

    public KindRules Rules { get; }
}
