using System.Collections.Immutable;
using System.Text.Json.Nodes;
using ControlPlane.Api.Documents;
using ControlPlane.Api.Rules;
using ControlPlane.Api.Schemas;
using ControlPlane.Api.Tables;

namespace ControlPlane.Api.Kinds.Services;

internal sealed class EndpointSliceRules() : KindRules(hasGeneration: true)
{
    private const int EndpointsMax = 1000;
    private const int ShownMax = 3;

    public override void Default(JsonObject document)
    {
        // A service without pods has a slice without endpoints, and clients omit the empty list.
        if (document["endpoints"] is null) document["endpoints"] = new JsonArray();
        foreach (var port in document.Items("ports"))
        {
            port.DefaultText("name", "");
            port.DefaultText("protocol", "TCP");
        }
    }

    internal override void Check(ObjectCheck document)
    {
        document.Require("addressType");
        document.AtMost("endpoints", EndpointsMax);
        document.UniqueBy("ports", "name");
        foreach (var port in document.Items("ports")) EndpointsRules.ValidatePortNames(port);
        // The controller copies addresses from pods and Endpoints, where they were validated.
        var isCopy = document.Text("metadata", "labels", "endpointslice.kubernetes.io/managed-by")
            == "endpointslice-controller.k8s.io";
        foreach (var endpoint in document.Items("endpoints"))
        {
            if (endpoint.Count("addresses") == 0) endpoint.Required("addresses", "must contain at least 1 address");
            endpoint.AtMost("addresses", 100);
            if (!isCopy) endpoint.Syntax("addresses", AddressRuleOf(endpoint, document.Text("addressType")));
            EndpointsRules.ValidateNames(endpoint);
            ValidateHints(endpoint.Child("hints"), "forZones", ObjectNames.LabelValueProblem);
            ValidateHints(endpoint.Child("hints"), "forNodes", ObjectNames.Dns1123SubdomainProblem);
        }
    }

    internal override void CheckUpdate(ObjectCheck updated, JsonObject existing, string? subresource)
    {
        if (updated.Text("addressType") == existing.Text("addressType")) return;
        updated.Invalid("addressType", "field is immutable");
    }

    public override ImmutableArray<TableCell> Cells(JsonObject document, DateTimeOffset now)
    {
        var ports = document.Items("ports")
            .Select(port => port.Number("port")).OfType<long>().Select(port => $"{port}").ToList();
        var addresses = document.Items("endpoints")
            .SelectMany(endpoint => endpoint.At("addresses") as JsonArray ?? [])
                .Select(address => $"{address}").ToList();
        return [Cell.Name(document),
            document.Text("addressType"), Shorten(ports), Shorten(addresses), Cell.Age(document, now)];
    }

    private static SyntaxRule AddressRuleOf(ObjectCheck endpoint, string addressType) => addressType == "FQDN"
        ? name => name.TrimEnd('.').Contains('.')
            ? ObjectNames.Dns1123SubdomainProblem(name.TrimEnd('.'))
            : "should be a domain with at least two segments separated by dots"
        : address => EndpointsRules.AddressRuleOf(endpoint)(address)
            ?? (address.Contains(':') == (addressType == "IPv6") ? null : $"must be an {addressType} address");

    private static void ValidateHints(ObjectCheck? hints, string field, SyntaxRule name)
    {
        if (hints is null) return;
        hints.AtMost(field, 8);
        hints.UniqueBy(field, "name");
        foreach (var hint in hints.Items(field)) hint.Syntax("name", name);
    }

    private static string Shorten(List<string> items)
    {
        if (items.Count == 0) return "<unset>";
        var shown = string.Join(',', items.Take(ShownMax));
        return items.Count > ShownMax ? $"{shown} + {items.Count - ShownMax} more..." : shown;
    }
}
