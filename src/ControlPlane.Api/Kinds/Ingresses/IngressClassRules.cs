using System.Collections.Immutable;
using System.Text.Json.Nodes;
using ControlPlane.Api.Documents;
using ControlPlane.Api.Errors;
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

    internal override void ValidateKind(JsonObject document, FieldErrors errors)
    {
        ListAnnotation.Validate(document, IngressClassView.TrustedProxiesAnnotation, ValueSyntax.Cidr, errors);
        var spec = document.Object("spec") ?? [];
        if (!spec.Has("controller")) errors.Required("spec.controller");
        Checks.DomainPrefixedPath(spec, "controller", "spec", ControllerLengthMax, errors);
        if (spec.Object("parameters") is not { } parameters) return;
        const string Path = "spec.parameters";
        foreach (var field in (ReadOnlySpan<string>)["kind", "name"])
        {
            if (!parameters.TryGetText(out _, field)) errors.Required($"{Path}.{field}");
        }

        var reference = ObjectCheck.Of(document, errors).ChildOrEmpty("spec").ChildOrEmpty("parameters");
        reference.Syntax("apiGroup", ObjectNames.Dns1123SubdomainProblem);
        reference.Syntax("namespace", ObjectNames.Dns1123LabelProblem);
        Checks.OneOf(parameters, "scope", Path, errors, "Cluster", "Namespace");
        var isNamed = parameters.TryGetText(out _, "namespace");
        if (parameters.Text("scope") == "Namespace" && !isNamed)
        {
            errors.Required($"{Path}.namespace", "`parameters.scope` is set to 'Namespace'");
        }

        if (parameters.Text("scope") == "Cluster" && isNamed)
        {
            errors.Forbidden($"{Path}.namespace", "`parameters.scope` is set to 'Cluster'");
        }
    }

    public override void ValidateUpdate(
        JsonObject updated, JsonObject existing, string? subresource, FieldErrors errors)
    {
        if (updated.Text("spec", "controller") == existing.Text("spec", "controller")) return;
        errors.Invalid("spec.controller", Fields.Show(updated.At("spec", "controller")), "field is immutable");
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
