using System.Collections.Immutable;
using System.Text.Json.Nodes;
using ControlPlane.Api.Documents;
using ControlPlane.Api.Expressions;
using ControlPlane.Api.Rules;
using ControlPlane.Api.Schemas;
using ControlPlane.Api.Tables;

namespace ControlPlane.Api.Kinds.AdmissionRegistration;

/// <summary>The rules of MutatingWebhookConfiguration and ValidatingWebhookConfiguration.</summary>
internal sealed class WebhookConfigurationRules(bool isMutating) : KindRules(hasGeneration: true)
{
    public override void Default(JsonObject document)
    {
        foreach (var webhook in document.Items("webhooks"))
        {
            WebhookClientValidation.Default(webhook.ObjectOrNew("clientConfig"));
            MatchValidation.Default(webhook);
            webhook.Default("failurePolicy", "Fail");
            webhook.Default("timeoutSeconds", 10);
            if (isMutating) webhook.Default("reinvocationPolicy", "Never");
        }
    }

    public override ImmutableArray<TableCell> Cells(JsonObject document, DateTimeOffset now) =>
        [Cell.Name(document), document.Count("webhooks"), Cell.Age(document, now)];

    internal override void Check(ObjectCheck document)
    {
        document.UniqueBy("webhooks", "name");
        foreach (var webhook in document.Items("webhooks"))
        {
            webhook.RequireSyntax("name", name => ObjectNames.Dns1123SubdomainProblem(name)
                ?? (name.Count('.') < 2 ? "should be a domain with at least three segments separated by dots" : null));
            if (!webhook.Has("sideEffects")) webhook.Required("sideEffects", "must specify one of None, NoneOnDryRun");
            // This is also why dry runs can call every webhook.
            webhook.OneOf("sideEffects", "None", "NoneOnDryRun");
            webhook.OneOf("reinvocationPolicy", "IfNeeded", "Never");
            if (webhook.Number("timeoutSeconds") is < 1 or > 30)
            {
                webhook.Invalid("timeoutSeconds", "the timeout value must be between 1 and 30 seconds");
            }

            WebhookClientValidation.Check(webhook.ChildOrEmpty("clientConfig"));
            WebhookClientValidation.ReviewVersions(webhook, "admissionReviewVersions");
            MatchValidation.Conditions(webhook);
            AdmissionExpressions.Check(webhook);
        }
    }
}
