using ControlPlane.Api.Schemas;

namespace ControlPlane.Api.Expressions;

/// <summary>Kubernetes' CEL format library, such as <c>format.dns1123Label()</c>.</summary>
internal static class FormatFunctions
{
    private static readonly NamedFormat[] Formats =
    [
        new("dns1123Label", ObjectNames.Dns1123LabelProblem),
        new("dns1123Subdomain", ObjectNames.Dns1123SubdomainProblem),
        new("dns1035Label", ObjectNames.Dns1035LabelProblem),
        new("dns1123LabelPrefix", text => ObjectNames.Dns1123LabelProblem(Completed(text))),
        new("dns1123SubdomainPrefix", text => ObjectNames.Dns1123SubdomainProblem(Completed(text))),
        new("dns1035LabelPrefix", text => ObjectNames.Dns1035LabelProblem(Completed(text))),
        new("qualifiedName", ObjectNames.QualifiedNameProblem),
        new("labelValue", ObjectNames.LabelValueProblem),
        new("uri", text => WebUrl.TryParse(text) is null ? "must be an absolute URL or path" : null),
        new("uuid", text => StringFormats.IsValid(text, "uuid") ? null : "does not match the UUID format"),
        new("byte", text => StringFormats.IsValid(text, "byte") ? null : "invalid base64"),
        new("date", text => StringFormats.IsValid(text, "date") ? null : "invalid date"),
        new("datetime", text => StringFormats.IsValid(text, "datetime") ? null : "invalid datetime"),
    ];

    public static IEnumerable<Function> All =>
    [
        .. Formats.Select(format => Function.Metered($"format.{format.Name}() -> format", (_, _) => format)),
        Function.Of<string>("format.named(string) -> optional(format)",
            name => Formats.FirstOrDefault(format => format.Name == name) is { } found
                ? Optional.Of(found)
                : Optional.None),
        Function.Of<NamedFormat, string>("(format).validate(string) -> optional(list(string))",
            (format, text) => format.ProblemOf(text) is { } problem
                ? Optional.Of(ListValue.Of([problem]))
                : Optional.None),
    ];

    // A prefix may end in "-", because the server appends a suffix.
    private static string Completed(string prefix) => prefix.Length > 1 && prefix[^1] == '-' ? prefix + "a" : prefix;
}

/// <param name="ProblemOf">Returns the error for a string, or null if it is valid.</param>
internal sealed record NamedFormat(string Name, Func<string, string?> ProblemOf);
