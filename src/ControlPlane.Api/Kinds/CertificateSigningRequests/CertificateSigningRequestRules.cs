using System.Collections.Immutable;
using System.Text.Json.Nodes;
using ControlPlane.Api.Documents;
using ControlPlane.Api.Quantities;
using ControlPlane.Api.Rules;
using ControlPlane.Api.Schemas;
using ControlPlane.Api.Tables;

namespace ControlPlane.Api.Kinds.CertificateSigningRequests;

/// <summary>The server's admission sets the requester, parses the PEM fields and authorizes signers.</summary>
internal sealed class CertificateSigningRequestRules() : KindRules(hasStatus: true)
{
    public const string ClientSigner = "kubernetes.io/kube-apiserver-client";

    private static readonly string[] Decisions = ["Approved", "Denied"];
    private static readonly string[] FinalConditions = [.. Decisions, "Failed"];

    private static readonly string[] Usages =
    [
        "any", "cert sign", "client auth", "code signing", "content commitment", "crl sign", "decipher only",
        "digital signature", "email protection", "encipher only", "ipsec end system", "ipsec tunnel", "ipsec user",
        "key agreement", "key encipherment", "microsoft sgc", "netscape sgc", "ocsp signing", "s/mime", "server auth",
        "signing", "timestamping",
    ];

    public override ImmutableArray<string> SelectableFields => ["spec.signerName"];

    // The spec is immutable. Only /approval changes the decision, and only /status the certificate.
    public override void PrepareForUpdate(
        JsonObject updated, JsonObject existing, string? subresource, in WriteContext context)
    {
        base.PrepareForUpdate(updated, existing, subresource is null ? null : "status", context);
        updated.Restore("spec", existing);
        if (subresource is null) return;
        var status = updated.ObjectOrNew("status");
        if (subresource == "approval") status.Restore("certificate", existing.Object("status") ?? []);
        else if (!JsonNode.DeepEquals(Conditions(updated, IsDecision), Conditions(existing, IsDecision)))
        {
            var others = Conditions(updated, type => !IsDecision(type));
            var conditions = Conditions(existing, IsDecision);
            foreach (var other in others) conditions.Add(other!.DeepClone());
            if (conditions.Count > 0) status["conditions"] = conditions;
            else status.Remove("conditions");
        }

        var now = Timestamps.Format(context.Now);
        var earlier = existing.Items("status", "conditions").DistinctBy(one => one.Text("type"))
            .ToDictionary(one => one.Text("type"));
        foreach (var condition in status.Items("conditions"))
        {
            var before = earlier.GetValueOrDefault(condition.Text("type"));
            condition.DefaultText("lastUpdateTime", now);
            condition.DefaultText("lastTransitionTime", before.Text("status") == condition.Text("status")
                ? before.TextOrNull("lastTransitionTime") ?? now : now);
        }
    }

    internal override void Check(ObjectCheck document)
    {
        var spec = document.ChildOrEmpty("spec");
        spec.Require("request", "usages");
        spec.RequireSyntax("signerName", SignerNameError);
        spec.OneOf("usages", Usages);
        spec.Unique("usages");
        if (spec.Number("expirationSeconds") < 600)
        {
            spec.Invalid("expirationSeconds", "may not specify a duration less than 600 seconds (10 minutes)");
        }
    }

    internal override void CheckUpdate(ObjectCheck updated, JsonObject existing, string? subresource)
    {
        var status = updated.ChildOrEmpty("status");
        status.UniqueBy("conditions", "type");
        foreach (var condition in status.Items("conditions"))
        {
            condition.Require("type", "status");
            if (FinalConditions.Contains(condition.Text("type"))) condition.OneOf("status", "True");
            else condition.OneOf("status", "False", "True", "Unknown");
        }

        if (Decisions.All(type => Has(updated.Value, type)))
        {
            status.Invalid("conditions", "Denied", "Approved and Denied conditions are mutually exclusive");
        }

        foreach (var type in FinalConditions.Where(type => Has(existing, type) && !Has(updated.Value, type)))
        {
            status.Forbidden("conditions", $"updates may not remove a condition of type \"{type}\"");
        }

        if (existing.Text("status", "certificate") is { Length: > 0 } issued && status.Text("certificate") != issued)
        {
            status.Forbidden("certificate", "updates may not modify existing certificate content");
        }
    }

    public override ImmutableArray<TableCell> Cells(JsonObject document, DateTimeOffset now)
    {
        var state = "Pending";
        if (Has(document, "Denied")) state = "Denied";
        else if (Has(document, "Approved")) state = "Approved";
        if (Has(document, "Failed")) state += ",Failed";
        if (document.Text("status", "certificate").Length > 0) state += ",Issued";
        var duration = document.Number("spec", "expirationSeconds") is { } seconds
            ? HumanDuration.Format(Saturating.Seconds(seconds)) : Cell.None;
        return
        [
            Cell.Name(document), Cell.Age(document, now), Cell.OrNone(document.Text("spec", "signerName")),
            document.Text("spec", "username"), duration, state,
        ];
    }

    private static bool IsDecision(string type) => Decisions.Contains(type);

    private static bool Has(JsonObject request, string type) =>
        request.Items("status", "conditions").Any(condition => condition.Text("type") == type);

    private static JsonArray Conditions(JsonObject request, Func<string, bool> hasType) => new([.. request
        .Items("status", "conditions").Where(one => hasType(one.Text("type"))).Select(one => one.DeepClone())]);

    private static string? SignerNameError(string name)
    {
        if (name == "kubernetes.io/legacy-unknown") return "the legacy signerName is not allowed via this API version";
        if (name.Split('/') is not [var domain, var path])
        {
            return "must be a fully qualified domain and path of the form 'example.com/signer-name'";
        }

        if (name.Length > 571) return "may not be more than 571 bytes";
        return ObjectNames.Dns1123SubdomainProblem(domain)
            ?? (domain.Contains('.') ? null : "should be a domain with at least two segments separated by dots")
            ?? path.Split('.').Select(ObjectNames.Dns1123SubdomainProblem).FirstOrDefault(error => error is not null);
    }
}
