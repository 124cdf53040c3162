using System.Globalization;
using ControlPlane.Api.Kinds.Services;

namespace ControlPlane.Agent.Environments;

/// <summary>The variables by which a container finds the services of its namespace: <c>WEB_SERVICE_HOST</c>,
/// <c>WEB_SERVICE_PORT</c>, and the older ones that begin with <c>WEB_PORT</c>.</summary>
internal static class ServiceVariables
{
    /// <summary>Services without an address of their own have none.</summary>
    public static IEnumerable<KeyValuePair<string, string>> Of(IEnumerable<Service> services) =>
        services.Where(HasVariables)
            .SelectMany(service => Of(NameOf(service.Metadata.Name), service.Spec.ClusterIP!, service.Spec));

    /// <summary><c>KUBERNETES_SERVICE_HOST</c>, <c>KUBERNETES_PORT</c> and the rest, which every pod gets.</summary>
    public static IEnumerable<KeyValuePair<string, string>> OfApi(string host, int port) =>
        Of("KUBERNETES", host.Trim('[', ']'), new() { Ports = [new() { Name = "https", Port = port }] });

    // The API itself has variables of its own.
    private static bool HasVariables(Service service) =>
        service.Metadata is not { Namespace: "default", Name: "kubernetes" }
        && service.Spec.ClusterIP is { Length: > 0 } and not "None" && !service.Spec.Ports.IsEmpty;

    private static IEnumerable<KeyValuePair<string, string>> Of(string name, string address, ServiceSpec spec)
    {
        var host = address.Contains(':') ? $"[{address}]" : address;
        yield return new($"{name}_SERVICE_HOST", address);
        yield return new($"{name}_SERVICE_PORT", Text(spec.Ports[0].Port));
        yield return new($"{name}_PORT", UrlOf(spec.Ports[0]));
        foreach (var port in spec.Ports)
        {
            var protocol = ProtocolOf(port);
            var prefix = $"{name}_PORT_{Text(port.Port)}_{protocol.ToUpperInvariant()}";
            if (port.Name is { Length: > 0 } named)
            {
                yield return new($"{name}_SERVICE_PORT_{NameOf(named)}", Text(port.Port));
            }

            yield return new(prefix, UrlOf(port));
            yield return new($"{prefix}_PROTO", protocol);
            yield return new($"{prefix}_PORT", Text(port.Port));
            yield return new($"{prefix}_ADDR", address);
        }

        string UrlOf(ServicePort port) => $"{ProtocolOf(port)}://{host}:{Text(port.Port)}";
    }

    private static string ProtocolOf(ServicePort port) => (port.Protocol ?? "TCP").ToLowerInvariant();

    private static string NameOf(string name) => name.ToUpperInvariant().Replace('-', '_');

    private static string Text(int number) => number.ToString(CultureInfo.InvariantCulture);
}
