using System.Text.Json.Nodes;
using ControlPlane.Api.Documents;
using ControlPlane.Api.Errors;
using ControlPlane.Api.Rules;
using ControlPlane.Api.Schemas;

namespace ControlPlane.Api.Kinds.Ingresses;

/// <summary>Validates the paths and backends of an Ingress, with kube-apiserver's error messages.</summary>
internal static class IngressBackends
{
    private static readonly string[] InvalidInside = ["//", "/./", "/../", "%2f", "%2F"];
    private static readonly string[] InvalidAtEnd = ["/..", "/."];

    /// <summary>Checks one entry of <c>http.paths</c>.</summary>
    public static void ValidateRoute(JsonObject route, string path, FieldErrors errors)
    {
        if (!route.TryGetText(out var type, "pathType"))
        {
            errors.Required($"{path}.pathType", "pathType must be specified");
        }

        var address = route.Text("path");
        if (!address.StartsWith('/') && (address.Length > 0 || type is "Exact" or "Prefix"))
        {
            errors.Invalid($"{path}.path", Fields.Show(address), "must be an absolute path");
        }

        if (type is "Exact" or "Prefix") CheckParts(address, $"{path}.path", errors);
        if (route.Object("backend") is { } backend) Validate(backend, $"{path}.backend", errors);
        else errors.Required($"{path}.backend");
    }

    /// <summary>Checks an <c>IngressBackend</c>, which is either a service and port or another resource.</summary>
    public static void Validate(JsonObject backend, string path, FieldErrors errors)
    {
        var service = backend.Object("service");
        if (service is not null && backend.Has("resource"))
        {
            errors.Invalid(path, "\"\"", "cannot set both resource and service backends");
            return;
        }

        if (service is null)
        {
            if (!backend.Has("resource")) errors.Required(path, "resource or service backend is required");
            return;
        }

        if (!service.TryGetText(out var name, "name")) errors.Required($"{path}.service.name");
        else if (ObjectNames.Dns1035LabelProblem(name) is { } problem)
        {
            errors.Invalid($"{path}.service.name", Fields.Show(name), problem);
        }

        var port = service.At("port");
        var hasName = port.TryGetText(out var portName, "name");
        if (hasName && ValueSyntax.PortName(portName!) is { } portProblem)
        {
            errors.Invalid($"{path}.service.port.name", Fields.Show(portName), portProblem);
        }

        var hasNumber = port.Number("number") is not (null or 0);
        if (hasName && hasNumber) errors.Invalid(path, "\"\"", "cannot set both port name & port number");
        if (!hasName && !hasNumber) errors.Required(path, "port name or number is required");
        if (hasNumber) Checks.Port(port, "number", $"{path}.service.port", errors);
    }

    private static void CheckParts(string address, string path, FieldErrors errors)
    {
        foreach (var part in InvalidInside)
        {
            if (address.Contains(part, StringComparison.Ordinal))
            {
                errors.Invalid(path, Fields.Show(address), $"must not contain '{part}'");
            }
        }

        foreach (var part in InvalidAtEnd)
        {
            if (address.EndsWith(part, StringComparison.Ordinal))
            {
                errors.Invalid(path, Fields.Show(address), $"cannot end with '{part}'");
            }
        }
    }
}
