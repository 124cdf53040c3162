using System.Collections.Immutable;
using System.Text.Json.Nodes;
using ControlPlane.Api.Documents;
using ControlPlane.Api.Kinds.AdmissionRegistration;
using ControlPlane.Api.Resources;
using ControlPlane.Api.Rules;
using ControlPlane.Api.Schemas;
using ControlPlane.Api.Tables;

namespace ControlPlane.Api.Kinds.ApiServices;

/// <summary>The rules of APIService, which registers an aggregated API.</summary>
internal sealed class ApiServiceRules() : KindRules(hasStatus: true)
{
    internal override ImmutableArray<string> MetadataFixedOnStatus => AllMetadata;

    public override void Default(JsonObject document) => WebhookClientValidation.Default(document.ObjectOrNew("spec"));

    public override void PrepareForCreate(JsonObject document, in WriteContext context)
    {
        base.PrepareForCreate(document, context);
        if (document.Object("spec", "service") is not null) return;
        document.SetCondition(new JsonObject
        {
            ["type"] = "Available",
            ["status"] = "True",
            ["lastTransitionTime"] = Timestamps.Format(context.Now),
            ["reason"] = "Local",
            ["message"] = "Local APIServices are always available",
        });
    }

    internal override void CheckStatus(ObjectCheck document)
    {
        foreach (var condition in document.ChildOrEmpty("status").Items("conditions"))
        {
            if (condition.Require("status")) condition.OneOf("status", "True", "False", "Unknown");
        }
    }

    public override ImmutableArray<TableCell> Cells(JsonObject document, DateTimeOffset now)
    {
        var service = document.Object("spec", "service");
        var condition = document.Items("status", "conditions").FirstOrDefault(one => one.Text("type") == "Available");
        var status = condition.TextOrNull("status") ?? "Unknown";
        var reason = condition.Text("reason");
        return
        [
            Cell.Name(document),
            service is null ? "Local" : $"{service.Text("namespace")}/{service.Text("name")}",
            status == "True" || reason.Length == 0 ? status : $"{status} ({reason})",
            Cell.Age(document, now),
        ];
    }

    internal override void Check(ObjectCheck document)
    {
        var spec = document.ChildOrEmpty("spec");
        var group = spec.Text("group");
        var version = spec.Text("version");
        if (document.Text("metadata", "name") != $"{version}.{group}")
        {
            document.ChildOrEmpty("metadata")
                .Invalid("name", $"must be `spec.version+\".\"+spec.group`: \"{version}.{group}\"");
        }

        if (group.Length > 0) spec.Syntax("group", ObjectNames.Dns1123SubdomainProblem);
        else if (version != "v1") spec.Required("group", "only v1 may have an empty group");
        if (ObjectNames.Dns1035LabelProblem(version) is { } problem) spec.Invalid("version", version, problem);
        Priority(spec, "groupPriorityMinimum", 20_000);
        Priority(spec, "versionPriority", 1000);
        var hasBundle = spec.Text("caBundle").Length > 0;
        var isInsecure = spec.IsTrue("insecureSkipTLSVerify");
        if (spec.Child("service") is not { } service)
        {
            if (hasBundle) spec.Invalid("caBundle", "local APIServices may not have a caBundle");
            if (!isInsecure) return;
            spec.Invalid("insecureSkipTLSVerify", "local APIServices may not have insecureSkipTLSVerify");
            return;
        }

        WebhookClientValidation.CheckService(service);
        if (hasBundle && isInsecure) spec.Invalid("insecureSkipTLSVerify", "may not be true if caBundle is present");
        if (ResourceFacts.HasGroup(group) && group != "metrics.k8s.io")
        {
            spec.Invalid("group", group, "this server serves the group itself; use a group of your own");
        }
    }

    private static void Priority(ObjectCheck spec, string field, long max)
    {
        var value = spec.Number(field) ?? 0;
        if (value <= 0 || value > max) spec.Invalid(field, value, $"must be positive and less than {max}");
    }
}
