using System.Collections.Immutable;
using System.Text.Json.Nodes;
using ControlPlane.Api.Documents;
using ControlPlane.Api.Rules;
using ControlPlane.Api.Schemas;
using ControlPlane.Api.Tables;

namespace ControlPlane.Api.Kinds.AdmissionRegistration;

/// <summary>The rules of ValidatingAdmissionPolicyBinding.</summary>
internal sealed class AdmissionPolicyBindingRules() : KindRules(hasGeneration: true)
{
    public override void Default(JsonObject document) =>
        MatchValidation.Default(document.ObjectOrNew("spec").Object("matchResources"));

    public override ImmutableArray<TableCell> Cells(JsonObject document, DateTimeOffset now)
    {
        var shown = Describe(document.Object("spec", "paramRef"));
        return [Cell.Name(document), document.Text("spec", "policyName"), shown, Cell.Age(document, now)];

        static string Describe(JsonObject? reference)
        {
            if (reference is null) return "<unset>";
            if (reference.Text("name") is not { Length: > 0 } name) return Cell.Selector(reference["selector"]);
            return reference.Text("namespace") is { Length: > 0 } space ? $"{space}/{name}" : $"*/{name}";
        }
    }

    internal override void Check(ObjectCheck document)
    {
        var spec = document.ChildOrEmpty("spec");
        spec.RequireSyntax("policyName", ObjectNames.Dns1123SubdomainProblem);
        if (spec.Child("paramRef") is { } reference)
        {
            reference.Syntax("name", ObjectNames.PathSegmentProblem);
            var count = reference.CountOf("name", "selector");
            if (count == 0) reference.Required("", "one of name or selector must be specified");
            if (count == 2)
            {
                reference.Forbidden("name", "name and selector are mutually exclusive");
                reference.Forbidden("selector", "name and selector are mutually exclusive");
            }

            if (reference.Require("parameterNotFoundAction"))
            {
                reference.OneOf("parameterNotFoundAction", "Deny", "Allow");
            }
        }

        var actions = spec.Value.Texts("validationActions");
        if (actions.Count == 0) spec.Required("validationActions", "at least one validation action is required");
        spec.Unique("validationActions");
        spec.OneOf("validationActions", "Audit", "Deny", "Warn");
        if (!actions.Contains("Deny") || !actions.Contains("Warn")) return;
        spec.Invalid("validationActions", "must not contain both Deny and Warn (repeating the same validation failure"
            + " information in the API response and headers serves no purpose)");
    }
}
