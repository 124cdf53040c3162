using System.Collections.Immutable;
using System.Text.Json.Nodes;
using ControlPlane.Api.Documents;
using ControlPlane.Api.Rules;
using ControlPlane.Api.Schemas;
using ControlPlane.Api.Tables;

namespace ControlPlane.Api.Kinds.Services;

internal sealed class EndpointsRules : KindRules
{
    private const int ShownMax = 3;

    public override bool IsCreatedByPut => true;

    public override void Default(JsonObject document)
    {
        foreach (var subset in document.Items("subsets"))
        {
            foreach (var port in subset.Items("ports")) port.DefaultText("protocol", "TCP");
        }
    }

    internal override void Check(ObjectCheck document)
    {
        // Servers publish their advertised addresses here, which may be host names or loopback addresses.
        var isOfServers = document.Text("metadata", "namespace") == "default"
            && document.Text("metadata", "name") == "kubernetes";
        foreach (var subset in document.Items("subsets"))
        {
            if (subset.CountOf("addresses", "notReadyAddresses") == 0)
            {
                subset.Required("", "must specify `addresses` or `notReadyAddresses`");
            }

            foreach (var address in subset.Items("addresses").Concat(subset.Items("notReadyAddresses")))
            {
                if (!isOfServers) address.Syntax("ip", AddressRuleOf(address));
                ValidateNames(address);
            }

            foreach (var port in subset.Items("ports"))
            {
                if (subset.Count("ports") > 1) port.Require("name");
                port.Port("port");
                ValidatePortNames(port);
            }
        }
    }

    /// <summary>A pod that runs as a host process has its node's address, which can be a loopback address.</summary>
    internal static SyntaxRule AddressRuleOf(ObjectCheck endpoint) =>
        endpoint.Text("targetRef", "kind") == "Pod" ? ValueSyntax.IpAddress : ValueSyntax.RoutableAddress;

    internal static void ValidateNames(ObjectCheck endpoint)
    {
        endpoint.Syntax("hostname", ObjectNames.Dns1123LabelProblem);
        endpoint.Syntax("nodeName", ObjectNames.Dns1123SubdomainProblem);
    }

    internal static void ValidatePortNames(ObjectCheck port)
    {
        if (port.Text("name").Length > 0) port.Syntax("name", ObjectNames.Dns1123LabelProblem);
        port.Syntax("appProtocol", ObjectNames.QualifiedNameProblem);
    }

    public override ImmutableArray<TableCell> Cells(JsonObject document, DateTimeOffset now)
    {
        var all = new List<string>();
        foreach (var subset in document.Items("subsets"))
        {
            var ports = subset.Items("ports").Select(port => port.Number("port")).ToList();
            foreach (var address in subset.Items("addresses"))
            {
                var ip = address.Text("ip");
                if (ports.Count == 0) all.Add(ip);
                else all.AddRange(ports.Select(port => ip.Contains(':') ? $"[{ip}]:{port}" : $"{ip}:{port}"));
            }
        }

        var shown = all.Count == 0 ? Cell.None : string.Join(',', all.Take(ShownMax));
        if (all.Count > ShownMax) shown += $" + {all.Count - ShownMax} more...";
        return [Cell.Name(document), shown, Cell.Age(document, now)];
    }
}
