using System.Collections.Immutable;
using System.Text.Json.Nodes;
using ControlPlane.Api.Documents;
using ControlPlane.Api.Resources;
using ControlPlane.Api.Rules;
using ControlPlane.Api.Schemas;
using ControlPlane.Api.Tables;

namespace ControlPlane.Api.Kinds.Ingresses;

internal sealed class IngressClassRules() : KindRules(hasGeneration: true)
{
    private const int ControllerLengthMax = 250;

    /// <summary>Finds the default class for an Ingress that does not specify one.</summary>
    public static readonly DefaultClass DefaultOne = new(
        ResourceFacts.Of("networking.k8s.io", "v1", "ingressclasses"), IngressClassView.DefaultAnnotation);

    public override void Default(JsonObject document) =>
        document.Object("spec", "parameters")?.DefaultText("scope", "Cluster");

    private static string? RangeProblemOf(string text) =>
        IngressPolicy.RangeOf(text) is null ? ValueSyntax.Cidr(text) : null;

    internal override void Check(ObjectCheck document)
    {
        ListAnnotation.Validate(document, IngressClassView.TrustedProxiesAnnotation, RangeProblemOf);
        ListAnnotation.Validate(document, IngressClassView.ProxyProtocolAnnotation, RangeProblemOf);
        AcmeSettings.Validate(document);
        var spec = document.ChildOrEmpty("spec");
        if (!spec.Has("controller")) spec.Required("controller");
        spec.DomainPrefixedPath("controller", ControllerLengthMax);
        if (spec.Child("parameters") is not { } parameters) return;
        parameters.Require("kind", "name");
        parameters.Syntax("apiGroup", ObjectNames.Dns1123SubdomainProblem);
        parameters.Syntax("namespace", ObjectNames.Dns1123LabelProblem);
        parameters.OneOf("scope", "Cluster", "Namespace");
        var isNamed = parameters.Value.TryGetText(out _, "namespace");
        if (parameters.Text("scope") == "Namespace" && !isNamed)
        {
            parameters.Required("namespace", "`parameters.scope` is set to 'Namespace'");
        }

        if (parameters.Text("scope") == "Cluster" && isNamed)
        {
            parameters.Forbidden("namespace", "`parameters.scope` is set to 'Cluster'");
        }
    }

    internal override void CheckUpdate(ObjectCheck updated, JsonObject existing, string? subresource)
    {
        if (updated.Text("spec", "controller") == existing.Text("spec", "controller")) return;
        updated.ChildOrEmpty("spec").Invalid("controller", "field is immutable");
    }

    public override ImmutableArray<TableCell> Cells(JsonObject document, DateTimeOffset now) =>
    [
        Cell.Name(document),
        document.Text("spec", "controller"),
        document.Object("spec", "parameters") is { } parameters
            ? parameters.Text("kind") + (parameters.TryGetText(out var group, "apiGroup") ? $".{group}" : "")
                + $"/{parameters.Text("name")}"
            : Cell.None,
        Cell.Age(document, now),
    ];
}
