using System.Text.Json.Nodes;
using ControlPlane.Api.Documents;
using ControlPlane.Api.Schemas;

namespace ControlPlane.Api.Kinds.AdmissionRegistration;

/// <summary>Defaults and validates the fields that say how to call a webhook.</summary>
internal static class WebhookClientValidation
{
    private const string Format = "desired format: https://host[/path]";

    /// <param name="config">A <c>clientConfig</c>, or an APIService's <c>spec</c>.</param>
    public static void Default(JsonObject? config) => config.Object("service")?.Default("port", 443);

    /// <summary>Validates a <c>clientConfig</c>.</summary>
    public static void Check(ObjectCheck config)
    {
        if (config.CountOf("url", "service") != 1) config.Required("", "exactly one of url or service is required");
        else if (config.Child("service") is { } service) CheckService(service);
        else config.Syntax("url", UrlProblem);
    }

    public static void CheckService(ObjectCheck service)
    {
        service.Require("name", "namespace");
        if (service.Number("port") is < 1 or > 65535)
        {
            service.Invalid("port", "port is not valid: must be between 1 and 65535, inclusive");
        }

        service.Syntax("path", PathProblem);
    }

    /// <summary>Validates <c>admissionReviewVersions</c> or <c>conversionReviewVersions</c>.</summary>
    public static void ReviewVersions(ObjectCheck webhook, string field)
    {
        var versions = webhook.Value.Texts(field);
        if (versions.Count == 0)
        {
            webhook.Required(field, "must specify one of v1, v1beta1");
            return;
        }

        var seen = new HashSet<string>(StringComparer.Ordinal);
        for (var i = 0; i < versions.Count; i++)
        {
            if (!seen.Add(versions[i])) webhook.Invalid((field, i), "duplicate version");
        }

        webhook.Syntax(field, ObjectNames.Dns1035LabelProblem);
        if (!seen.Overlaps(["v1", "v1beta1"])) webhook.Invalid(field, "must include at least one of v1, v1beta1");
    }

    private static string? UrlProblem(string text)
    {
        if (!text.StartsWith("https://", StringComparison.OrdinalIgnoreCase))
        {
            return $"'https' is the only allowed URL scheme; {Format}";
        }

        if (!Uri.TryCreate(text, UriKind.Absolute, out var url)) return $"url must be a valid URL; {Format}";
        if (url.UserInfo.Length > 0) return "user information is not permitted in the URL";
        if (text.Contains('#')) return "fragments are not permitted in the URL";
        if (text.Contains('?')) return "query parameters are not permitted in the URL";
        return null;
    }

    private static string? PathProblem(string path)
    {
        if (path is "" or "/") return null;
        if (path[0] != '/') return "must start with a '/'";
        var segments = path[1..(path[^1] == '/' ? ^1 : ^0)].Split('/');
        for (var i = 0; i < segments.Length; i++)
        {
            if (segments[i].Length == 0) return $"segment[{i}] may not be empty";
            if (ObjectNames.Dns1123SubdomainProblem(segments[i]) is { } problem) return $"segment[{i}]: {problem}";
        }

        return null;
    }
}
