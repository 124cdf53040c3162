using System.Globalization;
using System.Text.Json.Nodes;
using ControlPlane.Api.Documents;
using ControlPlane.Api.Errors;
using ControlPlane.Api.Schemas;

namespace ControlPlane.Api.Rules;

/// <summary>Common field checks, with kube-apiserver's error messages.</summary>
internal static class Checks
{
    public static void NotNegative(JsonNode? node, string field, string path, FieldErrors errors)
    {
        if (node.Number(field) is < 0 and { } number)
        {
            errors.Invalid(Join(path, field), $"{number}", "must be greater than or equal to 0");
        }
    }

    /// <summary>Checks that an optional number is within inclusive bounds.</summary>
    public static void Between(JsonNode? node, string field, string path, long min, long max, FieldErrors errors)
    {
        if (node.Number(field) is { } number && (number < min || number > max))
        {
            errors.Invalid(Join(path, field), $"{number}", $"must be between {min} and {max}, inclusive");
        }
    }

    /// <summary>Checks that an optional string is one of the supported values.</summary>
    public static void OneOf(JsonNode? node, string field, string path, FieldErrors errors,
        params ReadOnlySpan<string> supported)
    {
        if (node.TextOrNull(field) is not { } text) return;
        if (!supported.Contains(text)) errors.NotSupported(Join(path, field), text, supported);
    }

    public static void Port(JsonNode? node, string field, string path, FieldErrors errors) =>
        Between(node, field, path, 1, 65535, errors);

    /// <summary>Checks that an optional field is a non-negative number or percentage.</summary>
    /// <returns>The number or percentage, or null if the field is absent or has neither form.</returns>
    public static long? CountOrPercentage(JsonNode? node, string field, string path, FieldErrors errors)
    {
        if (node.At(field) is not { } value) return null;
        if (node.Number(field) is { } count)
        {
            if (count < 0) errors.Invalid(Join(path, field), $"{count}", "must be greater than or equal to 0");
            return count;
        }

        if (node.Text(field) is { } text && text.EndsWith('%')
            && int.TryParse(text.AsSpan(0, text.Length - 1), NumberStyles.None, null, out var percent))
        {
            return percent;
        }

        errors.Invalid(Join(path, field), Fields.Show(value),
            "a valid percent string must be a numeric string followed by an ending '%' (e.g. '1%', or '93%')");
        return null;
    }

    /// <summary>Checks that an optional field is a domain-prefixed path such as <c>acme.io/foo</c>.</summary>
    public static void DomainPrefixedPath(JsonNode? node, string field, string path, int lengthMax, FieldErrors errors)
    {
        if (node.TextOrNull(field) is not { } name) return;
        var at = Join(path, field);
        var slash = name.IndexOf('/');
        if (slash <= 0 || slash == name.Length - 1 || name.AsSpan().ContainsAnyExceptInRange('!', '~'))
        {
            errors.Invalid(at, Fields.Show(name), "must be a domain-prefixed path (such as \"acme.io/foo\")");
        }
        else if (ObjectNames.Dns1123SubdomainProblem(name[..slash]) is { } problem)
        {
            errors.Invalid(at, Fields.Show(name), problem);
        }

        if (name.Length > lengthMax) errors.TooLong(at, lengthMax);
    }

    public static string Join(string path, string field) => path.Length == 0 ? field : $"{path}.{field}";
}
