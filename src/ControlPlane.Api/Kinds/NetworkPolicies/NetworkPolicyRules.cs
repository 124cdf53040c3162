using System.Collections.Immutable;
using System.Text.Json.Nodes;
using ControlPlane.Api.Documents;
using ControlPlane.Api.Rules;
using ControlPlane.Api.Schemas;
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

    internal override void Check(ObjectCheck document)
    {
        var spec = document.ChildOrEmpty("spec");
        foreach (var (rules, peers) in Directions)
        {
            foreach (var rule in spec.Items(rules)) CheckRule(rule, peers);
        }

        if (spec.Count("policyTypes") > 2) spec.Invalid("policyTypes", "may not specify more than two policyTypes");
        spec.OneOf("policyTypes", "Egress", "Ingress");
    }

    public override ImmutableArray<TableCell> Cells(JsonObject document, DateTimeOffset now) =>
        [Cell.Name(document), Cell.Selector(document.At("spec", "podSelector")), Cell.Age(document, now)];

    private static void CheckRule(ObjectCheck rule, string peers)
    {
        foreach (var port in rule.Items("ports")) CheckPort(port);
        foreach (var peer in rule.Items(peers)) CheckPeer(peer);
    }

    private static void CheckPort(ObjectCheck port)
    {
        port.Port("port");
        if (port.Number("endPort") is not { } end) return;
        port.Port("endPort");
        var problem = port.Number("port") switch
        {
            { } first when end < first => "must be greater than or equal to `port`",
            not null => null,
            null when port.Has("port") => "may not be specified when `port` is non-numeric",
            null => "may not be specified when `port` is not specified",
        };
        if (problem is not null) port.Invalid("endPort", problem);
    }

    private static void CheckPeer(ObjectCheck peer)
    {
        var isOfPods = peer.Has("podSelector") || peer.Has("namespaceSelector");
        if (peer.Child("ipBlock") is { } block)
        {
            if (isOfPods) peer.Forbidden("", "may not specify both ipBlock and another peer");
            CheckBlock(block);
        }
        else if (!isOfPods) peer.Required("", "must specify a peer");
    }

    private static void CheckBlock(ObjectCheck block)
    {
        if (!block.Require("cidr")) return;
        block.Syntax("cidr", ValueSyntax.Cidr);
        var isRange = NetworkRange.TryParse(block.Text("cidr"), out var range);
        block.Syntax("except", text =>
        {
            if (!NetworkRange.TryParse(text, out var part)) return ValueSyntax.Cidr(text);
            return isRange && !range.StrictlyContains(part) ? "must be a strict subset of `cidr`" : null;
        });
    }
}
