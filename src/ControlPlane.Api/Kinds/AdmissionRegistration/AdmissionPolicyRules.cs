using System.Collections.Immutable;
using System.Text.Json.Nodes;
using ControlPlane.Api.Documents;
using ControlPlane.Api.Expressions;
using ControlPlane.Api.Rules;
using ControlPlane.Api.Schemas;
using ControlPlane.Api.Tables;

namespace ControlPlane.Api.Kinds.AdmissionRegistration;

/// <summary>The rules of ValidatingAdmissionPolicy.</summary>
internal sealed class AdmissionPolicyRules() : KindRules(hasStatus: true, hasGeneration: true)
{
    internal override ImmutableArray<string> MetadataFixedOnStatus => AllMetadata;

    public override void Default(JsonObject document)
    {
        var spec = document.ObjectOrNew("spec");
        spec.Default("failurePolicy", "Fail");
        MatchValidation.Default(spec.Object("matchConstraints"));
    }

    public override ImmutableArray<TableCell> Cells(JsonObject document, DateTimeOffset now) =>
    [
        Cell.Name(document),
        document.Count("spec", "validations"),
        document.Object("spec", "paramKind") is { } kind ? $"{kind.Text("apiVersion")}/{kind.Text("kind")}" : "<unset>",
        Cell.Age(document, now),
    ];

    internal override void Check(ObjectCheck document)
    {
        var spec = document.ChildOrEmpty("spec");
        if (spec.Child("paramKind") is { } kind)
        {
            kind.RequireSyntax("apiVersion", ApiVersionProblem);
            kind.RequireSyntax("kind", name => ObjectNames.Dns1035LabelProblem(name.ToLowerInvariant()) is { } problem
                ? $"may have mixed case, but should otherwise match: {problem}"
                : null);
        }

        if (spec.Require("matchConstraints")) spec.ChildOrEmpty("matchConstraints").Require("resourceRules");
        MatchValidation.Conditions(spec);
        foreach (var variable in spec.Items("variables"))
        {
            variable.RequireSyntax("name", name => IsIdentifier(name) ? null : "must be a valid CEL identifier");
            RequireExpression(variable, "expression");
        }

        if (spec.Count("validations") + spec.Count("auditAnnotations") == 0)
        {
            spec.Required("validations", "validations or auditAnnotations must contain at least one item");
            spec.Required("auditAnnotations", "validations or auditAnnotations must contain at least one item");
        }

        foreach (var validation in spec.Items("validations"))
        {
            RequireExpression(validation, "expression");
            validation.Syntax("messageExpression", BlankProblem);
            validation.Syntax("message", text =>
                BlankProblem(text) ?? (text.Trim().Contains('\n') ? "must not contain line breaks" : null));
            validation.OneOf("reason", "Forbidden", "Invalid", "RequestEntityTooLarge");
        }

        spec.AtMost("auditAnnotations", 20);
        spec.UniqueBy("auditAnnotations", "key");
        foreach (var annotation in spec.Items("auditAnnotations"))
        {
            annotation.RequireSyntax(
                "key", key => ObjectNames.QualifiedNameProblem($"{document.Text("metadata", "name")}/{key}"));
            RequireExpression(annotation, "valueExpression");
        }

        AdmissionExpressions.Check(spec);
    }

    private static void RequireExpression(ObjectCheck owner, string field)
    {
        if (owner.Text(field).Trim().Length == 0) owner.Required(field, $"{field} is not specified");
    }

    private static string? BlankProblem(string text) =>
        text.Length > 0 && text.Trim().Length == 0 ? "must be non-empty if specified" : null;

    private static bool IsIdentifier(string name) => !char.IsAsciiDigit(name[0])
        && name.All(letter => char.IsAsciiLetterOrDigit(letter) || letter == '_')
        && (name.Contains('_') || FieldNames.Escape(name) == name);

    private static string? ApiVersionProblem(string apiVersion) => apiVersion.Split('/') switch
    {
        [var version] => ObjectNames.Dns1035LabelProblem(version),
        ["", var version] => ObjectNames.Dns1035LabelProblem(version),
        [var group, var version] =>
            ObjectNames.Dns1123SubdomainProblem(group) ?? ObjectNames.Dns1035LabelProblem(version),
        _ => $"unexpected GroupVersion string: {apiVersion}",
    };
}
