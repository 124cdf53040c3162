namespace ControlPlane.Api.Kinds.Services;

/// <summary>
/// Further DNS names of a Service below its namespace's domain. Unlike a Service's name, they may have dots and
/// underscores, as the names in Compose files do.
/// </summary>
internal static class ServiceAliases
{
    public const string Annotation = "controlplane.dev/dns-aliases";

    // Every agent holds the aliases of all Services.
    public const int CountMax = 4;

    // With the longest namespace and the cluster's domain, the name stays within DNS's 253 characters.
    public const int LengthMax = 160;

    private const int LabelLengthMax = 63;

    /// <summary>Returns the valid names among the first of a list that is separated by commas.</summary>
    public static List<string> Parse(string? list) =>
        list is null ? [] : [.. list.Split(',', CountMax + 1).Take(CountMax).Where(IsValid)];

    public static List<string> Of(Service service) =>
        Parse(service.Metadata.Annotations?.GetValueOrDefault(Annotation));

    private static bool IsValid(string name) => name.Length <= LengthMax
        && name.All(one => char.IsAsciiLetterLower(one) || char.IsAsciiDigit(one) || one is '-' or '_' or '.')
        && name.Split('.').All(label => label.Length is > 0 and <= LabelLengthMax);
}
