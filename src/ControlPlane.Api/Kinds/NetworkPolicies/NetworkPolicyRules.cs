using System.Collections.Immutable;
using System.Text.Json.Nodes;
using ControlPlane.Api.Documents;
using ControlPlane.Api.Errors;
using ControlPlane.Api.Rules;
using ControlPlane.Api.Tables;

namespace ControlPlane.Api.Kinds.NetworkPolicies;

/// <summary>Defaults and validation of NetworkPolicies, which the agents enforce.</summary>
internal sealed class NetworkPolicyRules() : KindRules(hasGeneration: true)
{
    // Each rule list, and the field in its rules that lists the peers.
    private static readonly (string Rules, string Peers)[] Directions = [("ingress", "from"), ("egress", "to")];

    public override void Default(JsonObject document)
    {
        var spec = document.ObjectOrNew("spec");
        spec.Default("podSelector", new JsonObject());
        if (spec.Count("policyTypes") == 0)
        {
            spec.SetTexts("policyTypes", spec.Count("egress") > 0 ? ["Ingress", "Egress"] : ["Ingress"]);
        }

        foreach (var (rules, _) in Directions)
        {
            foreach (var port in spec.Items(rules).SelectMany(rule => rule.Items("ports")))
            {
                port.DefaultText("protocol", "TCP");
            }
        }
    }

    internal override void ValidateKind(JsonObject document, FieldErrors errors)
    {
        var spec = document.Object("spec") ?? [];
        foreach (var (rules, peers) in Directions)
        {
            var index = 0;
            foreach (var rule in spec.Items(rules)) CheckRule(rule, peers, $"spec.{rules}[{index++}]", errors);
        }

        var types = spec.Texts("policyTypes");
        if (types.Count > 2) errors.Invalid("spec.policyTypes", Fields.Show(spec["policyTypes"]),
            "may not specify more than two policyTypes");
        for (var i = 0; i < types.Count; i++)
        {
            if (types[i] is "Ingress" or "Egress") continue;
            errors.NotSupported($"spec.policyTypes[{i}]", types[i], "Egress", "Ingress");
        }
    }

    public override ImmutableArray<TableCell> Cells(JsonObject document, DateTimeOffset now) =>
        [Cell.Name(document), Cell.Selector(document.At("spec", "podSelector")), Cell.Age(document, now)];

    private static void CheckRule(JsonObject rule, string peers, string path, FieldErrors errors)
    {
        var index = 0;
        foreach (var port in rule.Items("ports")) CheckPort(port, $"{path}.ports[{index++}]", errors);
        index = 0;
        foreach (var peer in rule.Items(peers)) CheckPeer(peer, $"{path}.{peers}[{index++}]", errors);
    }

    private static void CheckPort(JsonObject port, string path, FieldErrors errors)
    {
        Checks.Port(port, "port", path, errors);
        if (port.TextOrNull("port") is { } name && ValueSyntax.PortName(name) is { } nameProblem)
        {
            errors.Invalid($"{path}.port", Fields.Show(name), nameProblem);
        }

        if (port.Number("endPort") is not { } end) return;
        Checks.Port(port, "endPort", path, errors);
        var problem = port.Number("port") is { } first
            ? end < first ? "must be greater than or equal to `port`" : null
            : port.Has("port") ? "may not be specified when `port` is non-numeric"
            : "may not be specified when `port` is not specified";
        if (problem is not null) errors.Invalid($"{path}.endPort", $"{end}", problem);
    }

    private static void CheckPeer(JsonObject peer, string path, FieldErrors errors)
    {
        var isOfPods = peer.Has("podSelector") || peer.Has("namespaceSelector");
        if (peer.Object("ipBlock") is { } block)
        {
            if (isOfPods) errors.Forbidden(path, "may not specify both ipBlock and another peer");
            CheckBlock(block, $"{path}.ipBlock", errors);
        }
        else if (!isOfPods)
        {
            errors.Required(path, "must specify a peer");
        }
    }

    private static void CheckBlock(JsonObject block, string path, FieldErrors errors)
    {
        const string NoRange = "must be a valid CIDR value, (e.g. 10.9.8.0/24 or 2001:db8::/64)";
        if (!block.TryGetText(out var text, "cidr"))
        {
            errors.Required($"{path}.cidr");
            return;
        }

        var isRange = NetworkRange.TryParse(text, out var range);
        if (!isRange) errors.Invalid($"{path}.cidr", Fields.Show(text), NoRange);
        var except = block.Texts("except");
        for (var i = 0; i < except.Count; i++)
        {
            if (!NetworkRange.TryParse(except[i], out var part))
            {
                errors.Invalid($"{path}.except[{i}]", Fields.Show(except[i]), NoRange);
            }
            else if (isRange && !range.StrictlyContains(part))
            {
                errors.Invalid($"{path}.except[{i}]", Fields.Show(except[i]), "must be a strict subset of `cidr`");
            }
        }
    }
}
