using ControlPlane.Api.Documents;
using ControlPlane.Api.Rules;
using ControlPlane.Api.Schemas;

namespace ControlPlane.Api.Kinds.Ingresses;

/// <summary>Validates the paths and backends of an Ingress, with kube-apiserver's error messages.</summary>
internal static class IngressBackends
{
    private static readonly string[] InvalidInside = ["//", "/./", "/../", "%2f", "%2F"];
    private static readonly string[] InvalidAtEnd = ["/..", "/."];

    /// <summary>Checks one entry of <c>http.paths</c>.</summary>
    public static void ValidateRoute(ObjectCheck route)
    {
        if (!route.Value.TryGetText(out var type, "pathType")) route.Required("pathType", "pathType must be specified");
        var address = route.Text("path");
        if (!address.StartsWith('/') && (address.Length > 0 || type is "Exact" or "Prefix"))
        {
            route.Invalid("path", address, "must be an absolute path");
        }

        if (type is "Exact" or "Prefix") CheckParts(route, address);
        if (route.Child("backend") is { } backend) Validate(backend);
        else route.Required("backend");
    }

    /// <summary>Checks an <c>IngressBackend</c>, which is either a service and port or another resource.</summary>
    public static void Validate(ObjectCheck backend)
    {
        var service = backend.Child("service");
        if (service is not null && backend.Has("resource"))
        {
            backend.Invalid("", "", "cannot set both resource and service backends");
            return;
        }

        if (service is null)
        {
            if (!backend.Has("resource")) backend.Required("", "resource or service backend is required");
            return;
        }

        service.RequireSyntax("name", ObjectNames.Dns1123LabelProblem);
        var port = service.ChildOrEmpty("port");
        var hasName = port.Text("name").Length > 0;
        if (hasName) port.Syntax("name", ValueSyntax.PortName);
        var hasNumber = port.Number("number") is not (null or 0);
        if (hasName && hasNumber) backend.Invalid("", "", "cannot set both port name & port number");
        if (!hasName && !hasNumber) backend.Required("", "port name or number is required");
        if (hasNumber) port.Port("number");
    }

    private static void CheckParts(ObjectCheck route, string address)
    {
        foreach (var part in InvalidInside)
        {
            if (address.Contains(part, StringComparison.Ordinal))
            {
                route.Invalid("path", $"must not contain '{part}'");
            }
        }

        foreach (var part in InvalidAtEnd)
        {
            if (address.EndsWith(part, StringComparison.Ordinal))
            {
                route.Invalid("path", $"cannot end with '{part}'");
            }
        }
    }
}
