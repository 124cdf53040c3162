using System.Text;
using ControlPlane.Api.Kinds.Queues;
using ControlPlane.Client.Logging;
using Microsoft.Extensions.Logging;

namespace ControlPlane.Cli.Daemons;

/// <summary>
/// The default queues of a new dev cluster. All environments share the cluster, and production is scheduled first.
/// </summary>
internal static class DevQueues
{
    private static readonly (string Name, string Spec)[] Queues =
    [
        ("production", """{"tier":"production"}"""),
        ("staging", """{"tier":"standard","weight":2}"""),
        ("development", """{"tier":"standard","weight":1}"""),
    ];

    /// <summary>
    /// Creates the queues, unless the cluster has any but the default one. A failure is logged and does not abort
    /// startup, because pods also run without queues.
    /// </summary>
    public static async Task EnsureAsync(IResourceClient client, ConsoleLog log, CancellationToken cancellationToken)
    {
        try
        {
            var existing = await client.ListAsync(Queue.Resource, ListQuery.All, cancellationToken);
            if (existing.Items.Any(queue => queue.Name != Queue.DefaultName)) return;
            foreach (var (name, spec) in Queues)
            {
                var json = $$$"""{"metadata":{"name":"{{{name}}}"},"spec":{{{spec}}}}""";
                await client.CreateAsync(
                    Queue.Resource, null, Encoding.UTF8.GetBytes(json), WriteQuery.Default, cancellationToken);
            }
        }
        catch (ApiException rejection)
        {
            // Another server that shares the same etcd created them first.
            if (rejection.IsAlreadyExists) return;
            log.LogWarning("failed to create the default queues: {Reason} "
                + "\"kubectl get queues\" lists the existing ones; see docs/guides/queues.md to add one.",
                rejection.Status.Message);
        }
    }
}
