using System.Text.Json.Nodes;
using ControlPlane.Agent;
using ControlPlane.Api.Kinds.Ingresses;
using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Server.Configuration;

namespace ControlPlane.Cli.Daemons;

/// <summary>The ingress flags of <c>dev</c>, which become the label and annotations of its node.</summary>
internal static class DevIngress
{
    /// <summary>Patches the Node, which must be registered. Its agent may not set the label itself.</summary>
    public static Task ApplyAsync(IResourceClient client, Settings given, CancellationToken cancellationToken)
    {
        var patch = new JsonObject
        {
            ["metadata"] = new JsonObject
            {
                ["labels"] = new JsonObject { [BuiltInIngress.NodeLabel] = "true" },
                ["annotations"] = new JsonObject
                {
                    [BuiltInIngress.HttpAnnotation] = $"{given.Get(DevFlags.IngressListen)}",
                    [BuiltInIngress.HttpsAnnotation] = $"{given.Get(DevFlags.IngressTlsListen)}",
                },
            },
        };
        return client.MergePatchAsync(new(Node.Resource, null, AgentOptions.DefaultNodeName), patch, cancellationToken);
    }
}
