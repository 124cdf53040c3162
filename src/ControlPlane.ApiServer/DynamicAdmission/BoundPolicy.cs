using System.Collections.Immutable;
using System.Text.Json.Nodes;
using ControlPlane.Api.Expressions;
using ControlPlane.Api.Selectors;

namespace ControlPlane.ApiServer.DynamicAdmission;

/// <summary>A ValidatingAdmissionPolicy with its bindings. Immutable.</summary>
internal sealed class BoundPolicy(JsonObject document, IEnumerable<JsonObject> bindings)
{
    public string Name { get; } = document.Text("metadata", "name");

    public RequestMatcher Matcher { get; } = new(document.Object("spec", "matchConstraints"));

    public AdmissionExpressions Expressions { get; } = AdmissionExpressions.Compile(document.Object("spec") ?? []);

    public bool IgnoresFailure { get; } = document.Text("spec", "failurePolicy") == "Ignore";

    public GroupVersionKind? ParamKind { get; } = ParamKindOf(document);

    public ImmutableArray<PolicyBinding> Bindings { get; } = [.. bindings.Select(one => new PolicyBinding(one))];

    public static GroupVersionKind? ParamKindOf(JsonObject? policy) => policy.Object("spec", "paramKind") is { } kind
        ? GroupVersionKind.From(kind.Text("apiVersion"), kind.Text("kind"))
        : null;
}

/// <summary>A ValidatingAdmissionPolicyBinding. Immutable.</summary>
internal sealed class PolicyBinding(JsonObject document)
{
    public string Name { get; } = document.Text("metadata", "name");

    public RequestMatcher Matcher { get; } =
        new(document.Object("spec", "matchResources"), matchesAllWithoutRules: true);

    /// <summary>Any of <c>Deny</c>, <c>Warn</c> and <c>Audit</c>.</summary>
    public IReadOnlyList<string> Actions { get; } = document.Texts("spec", "validationActions");

    public ParamReference? Params { get; } = document.Object("spec", "paramRef") is { } reference
        ? new(reference.Text("name"), reference.Text("namespace"),
            LabelSelector.FromDocument(reference.Object("selector")),
            reference.Text("parameterNotFoundAction") == "Allow")
        : null;
}

/// <param name="Name">"" if the selector applies.</param>
/// <param name="Namespace">"" for the namespace of the request.</param>
internal sealed record ParamReference(string Name, string Namespace, LabelSelector Selector, bool IsOptional);
