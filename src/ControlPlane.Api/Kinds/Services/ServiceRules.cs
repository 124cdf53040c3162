using System.Collections.Immutable;
using System.Text.Json.Nodes;
using ControlPlane.Api.Documents;
using ControlPlane.Api.Rules;
using ControlPlane.Api.Schemas;
using ControlPlane.Api.Tables;

namespace ControlPlane.Api.Kinds.Services;

internal sealed class ServiceRules() : KindRules(hasStatus: true)
{
    public override bool IsDeletionAnsweredWithObject => true;

    public override bool IsCreatedByPut => true;

    public override ImmutableArray<string> SelectableFields => ["spec.clusterIP", "spec.type"];

    public override void Default(JsonObject document)
    {
        var spec = document.ObjectOrNew("spec");
        spec.DefaultText("sessionAffinity", "None");
        if (spec.Text("sessionAffinity") == "ClientIP")
        {
            spec.ObjectOrNew("sessionAffinityConfig").ObjectOrNew("clientIP").Default("timeoutSeconds", 10800);
        }
        else spec.Remove("sessionAffinityConfig");

        spec.DefaultText("type", "ClusterIP");
        foreach (var port in spec.Items("ports"))
        {
            port.DefaultText("protocol", "TCP");
            if (port["targetPort"] is null || port.Number("targetPort") == 0 || port.TextOrNull("targetPort") == "")
            {
                port.Restore("targetPort", new JsonObject { ["targetPort"] = port["port"]?.DeepClone() });
            }
        }

        var type = spec.Text("type");
        if (ServiceTypes.IsExternal(spec)) spec.DefaultText("externalTrafficPolicy", "Cluster");
        if (type == "LoadBalancer") spec.Default("allocateLoadBalancerNodePorts", true);
        if (type != "ExternalName") spec.DefaultText("internalTrafficPolicy", "Cluster");
    }

    // The IP families are not defaults, so the writer must not come to own them in managedFields.
    public override void Admit(JsonObject document, bool isNew, Surroundings others)
    {
        var spec = document.ObjectOrNew("spec");
        if (spec.Text("type") == "ExternalName") return;
        // A headless Service without a selector has no addresses of its own, so it covers both families.
        var isUnrestricted = spec.Text("clusterIP") == "None" && !spec.Has("selector");
        spec.DefaultText("ipFamilyPolicy", isUnrestricted ? "RequireDualStack" : "SingleStack");
        spec.Default("ipFamilies", new JsonArray("IPv4"));
        if (isUnrestricted && spec.Text("ipFamilyPolicy") != "SingleStack" && spec.Texts("ipFamilies") is [var first])
        {
            spec.SetTexts("ipFamilies", [first, first == "IPv4" ? "IPv6" : "IPv4"]);
        }
    }

    public override void PrepareForCreate(JsonObject document, in WriteContext context)
    {
        base.PrepareForCreate(document, context);
        document["status"] = new JsonObject { ["loadBalancer"] = new JsonObject() };
    }

    public override void PrepareForUpdate(
        JsonObject updated, JsonObject existing, string? subresource, in WriteContext context)
    {
        base.PrepareForUpdate(updated, existing, subresource, context);
        if (subresource is not null) updated.ObjectOrNew("status").ObjectOrNew("loadBalancer");
        else ServiceTypes.DropObsoleteFields(updated.ObjectOrNew("spec"), existing.ObjectOrNew("spec"));

        // A third-party load balancer leaves it to the server to clear its addresses.
        if (existing.Text("spec", "type") == "LoadBalancer" && updated.Text("spec", "type") != "LoadBalancer")
        {
            updated.ObjectOrNew("status")["loadBalancer"] = new JsonObject();
        }
    }

    internal override void Check(ObjectCheck document) => ServiceValidation.Validate(document.ChildOrEmpty("spec"));

    internal override void CheckStatus(ObjectCheck document) => LoadBalancerStatusValidation.Validate(document);

    internal override void CheckUpdate(ObjectCheck updated, JsonObject existing, string? subresource)
    {
        var spec = updated.ChildOrEmpty("spec");
        var before = existing["spec"];
        if (before.Text("clusterIP").Length > 0 && spec.Text("type") != "ExternalName")
        {
            spec.Immutable(before, "clusterIP");
        }

        if (before.Text("type") != "LoadBalancer" || spec.Text("type") != "LoadBalancer") return;
        spec.Immutable(before, "loadBalancerClass");
        if (spec.Has("healthCheckNodePort") && before.At("healthCheckNodePort") is not null)
        {
            spec.Immutable(before, "healthCheckNodePort");
        }
    }

    public override ImmutableArray<TableCell> Cells(JsonObject document, DateTimeOffset now)
    {
        var spec = document.At("spec");
        return
        [
            Cell.Name(document),
            spec.Text("type"),
            Cell.OrNone(spec.Text("clusterIP")),
            ExternalIp(spec, document.Items("status", "loadBalancer", "ingress")),
            Ports(spec),
            Cell.Age(document, now),
            Cell.Labels(spec.At("selector")),
        ];
    }

    private static string ExternalIp(JsonNode? spec, IEnumerable<JsonObject> ingress) => spec.Text("type") switch
    {
        "ExternalName" => Cell.OrNone(spec.Text("externalName")),
        "LoadBalancer" => ingress.Select(point => point.TextOrNull("ip") ?? point.Text("hostname"))
            .Concat(spec.Texts("externalIPs")).ToList() is { Count: > 0 } all ? string.Join(',', all) : "<pending>",
        _ => spec.At("externalIPs") is JsonArray { Count: > 0 } addresses
            ? string.Join(',', addresses.Select(address => address?.ToString())) : Cell.None,
    };

    private static string Ports(JsonNode? spec)
    {
        var ports = spec.Items("ports").Select(port =>
            port.Number("nodePort") is { } nodePort and not 0
                ? $"{port.Number("port")}:{nodePort}/{port.Text("protocol")}"
                : $"{port.Number("port")}/{port.Text("protocol")}");
        return Cell.OrNone(string.Join(',', ports));
    }
}
