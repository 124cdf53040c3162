using System.Globalization;
using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Kinds.Services;
using ControlPlane.Api.Wire;
using ControlPlane.ApiServer.Administration;
using ControlPlane.ApiServer.Pipeline;
using ControlPlane.ApiServer.Reads;
using ControlPlane.ApiServer.Storage;
using ControlPlane.ApiServer.Watches;

namespace ControlPlane.ApiServer.Sessions;

/// <summary>Opens TCP connections from a server to pods, services and nodes. A server has no route to pod addresses, so
/// the node's agent relays each one. The caller authorizes the request and disposes the connection. Every method throws
/// <see cref="ApiException"/> if the target does not exist or cannot be reached.</summary>
internal sealed class PodDialer(ApiPipeline pipeline, AgentSessions sessions)
{
    /// <summary>Connects to the pod's loopback interface, as port forwarding does.</summary>
    public async Task<PodConnection> DialLoopbackAsync(
        ResourceKey pod, int port, CancellationToken cancellationToken) =>
        new(await sessions.OpenAsync(pod, document => RequestOf(document, port), cancellationToken));

    /// <summary>Connects to the pod's IP address.</summary>
    /// <param name="port">A number or a container port's name. If empty, the first container port, or 80.</param>
    public async Task<PodConnection> DialPodAsync(ResourceKey pod, string port, CancellationToken cancellationToken) =>
        new(await sessions.OpenAsync(pod, document => RequestOf(document, PortOf(document, port)) with
        {
            Address = document.TryGetText(out var address, "status", "podIP") ? address
                : throw ApiErrors.ServiceUnavailable($"pod {pod.Name} has no IP address yet; wait until it runs"),
        }, cancellationToken));

    /// <summary>Connects to a random ready pod of a Service.</summary>
    /// <param name="port">The number or name of a Service port. May be empty if there is only one.</param>
    public async Task<PodConnection> DialServiceAsync(
        string @namespace, string name, string port, CancellationToken cancellationToken)
    {
        var ports = (await ReadAsync(new(Service.Resource, @namespace, name), cancellationToken)).Items("spec", "ports")
            .Where(one => one.Text("protocol") is "" or "TCP").ToList();
        var chosen = ports.Find(one => one.Text("name") == port || $"{one.Number("port")}" == port)
            ?? (port.Length == 0 && ports.Count == 1 ? ports[0] : null)
            ?? throw ApiErrors.ServiceUnavailable($"no service port \"{port}\" found for service \"{name}\"; its TCP "
                + $"ports are: {string.Join(", ", ports.Select(one => one.Number("port")))}");
        var selection = Selection.Parse(EndpointSlice.Resource, @namespace, $"kubernetes.io/service-name={name}", null);
        var slices = await pipeline.ListAsync(new(selection, Freshness.Consistent), cancellationToken);
        // Dial only pods in this namespace, so that a Service cannot point the server at arbitrary addresses.
        var targets = (
            from slice in slices.Records.Select(StoredObjects.ToDocument)
            from target in slice.Items("ports").Where(one => one.Text("name") == chosen.Text("name"))
            from endpoint in slice.Items("endpoints")
            where endpoint.Flag("conditions", "ready") != false && endpoint.Text("targetRef", "kind") == "Pod"
                && endpoint.Text("targetRef", "name").Length > 0 && target.Number("port") is not null
            select (Pod: endpoint.Text("targetRef", "name"), Port: $"{target.Number("port")}")).ToList();
        if (targets.Count == 0)
        {
            throw ApiErrors.ServiceUnavailable($"no endpoints available for service \"{name}\"")
                .WithCause(StatusCauses.NoEndpoints);
        }

        var (pod, targetPort) = targets[Random.Shared.Next(targets.Count)];
        return await DialPodAsync(new(Pod.Resource, @namespace, pod), targetPort, cancellationToken);
    }

    /// <summary>Connects to a port at the node's internal address.</summary>
    public async Task<PodConnection> DialNodeAsync(string name, string port, CancellationToken cancellationToken)
    {
        var node = await ReadAsync(new(Node.Resource, null, name), cancellationToken);
        var address = node.Items("status", "addresses").FirstOrDefault(one => one.Text("type") == "InternalIP")
            ?? throw ApiErrors.ServiceUnavailable($"node {name} has no InternalIP address");
        return new(await sessions.OpenAsync(name, new SessionRequest
        {
            Namespace = "",
            Pod = "",
            PodUid = "",
            Port = ParsePort(port),
            Address = address.Text("address"),
        }, cancellationToken));
    }

    /// <exception cref="ApiException">400.</exception>
    public static int ParsePort(string? port) =>
        ushort.TryParse(port, NumberStyles.None, CultureInfo.InvariantCulture, out var number) && number > 0 ? number
            : throw ApiErrors.BadRequest($"\"{port}\" is not a port; give a number from 1 to 65535");

    private static int PortOf(JsonObject pod, string port)
    {
        var declared = pod.Items("spec", "containers")
            .Concat(port.Length == 0 ? [] : pod.Items("spec", "initContainers"))
            .SelectMany(container => container.Items("ports"))
            .FirstOrDefault(one => port.Length == 0 || one.Text("name") == port);
        return (int?)declared.Number("containerPort") ?? (port.Length == 0 ? 80 : ParsePort(port));
    }

    private static SessionRequest RequestOf(JsonObject pod, int port) => new()
    {
        Namespace = pod.Text("metadata", "namespace"),
        Pod = pod.Text("metadata", "name"),
        PodUid = pod.Text("metadata", "uid"),
        Port = port,
    };

    private async Task<JsonObject> ReadAsync(ResourceKey key, CancellationToken cancellationToken) =>
        (await pipeline.GetAsync(key, Freshness.Consistent, cancellationToken)).ToDocument();
}
