using System.Globalization;
using ControlPlane.Store;

namespace ControlPlane.ApiServer.Admission.PodSecurity;

/// <summary>The levels of the Pod Security Standards, from the least to the most restrictive.</summary>
internal enum SecurityLevel
{
    Privileged,
    Baseline,
    Restricted,
}

/// <summary>A level as defined by one Kubernetes version.</summary>
/// <param name="Minor">The minor version, or <see cref="Latest"/>.</param>
internal readonly record struct SecurityPolicy(SecurityLevel Level, int Minor)
{
    public const string LabelPrefix = "pod-security.kubernetes.io/";
    public const int Latest = int.MaxValue;

    private static readonly string[] Modes = ["enforce", "audit", "warn"];

    public bool IsPrivileged => Level == SecurityLevel.Privileged;

    /// <summary>Returns the policies that a namespace's labels select.</summary>
    public static (SecurityPolicy Enforce, SecurityPolicy Warn, SecurityPolicy Audit) Of(Record? @namespace) =>
        @namespace is null || @namespace.Value.Span.IndexOf("pod-security.kubernetes.io/"u8) < 0
            ? default
            : Of(MetadataReader.Labels(@namespace.Value.Span) ?? new Dictionary<string, string>());

    /// <remarks>As in Kubernetes, an invalid enforce level fails closed, and warn defaults to enforce.</remarks>
    public static (SecurityPolicy Enforce, SecurityPolicy Warn, SecurityPolicy Audit) Of(
        IReadOnlyDictionary<string, string> labels)
    {
        var enforce = Read("enforce", SecurityLevel.Restricted);
        var warn = Read("warn", SecurityLevel.Privileged);
        if (!labels.ContainsKey(LabelPrefix + "warn"))
        {
            warn = labels.ContainsKey(LabelPrefix + "warn-version") ? enforce with { Minor = warn.Minor } : enforce;
        }

        return (enforce, warn, Read("audit", SecurityLevel.Privileged));

        SecurityPolicy Read(string mode, SecurityLevel ifInvalid) => new(
            labels.TryGetValue(LabelPrefix + mode, out var level) ? ParseLevel(level) ?? ifInvalid : default,
            ParseVersion(labels.GetValueOrDefault($"{LabelPrefix}{mode}-version", "latest")) ?? Latest);
    }

    public static void ValidateLabel(string name, string value, FieldErrors errors)
    {
        foreach (var mode in Modes)
        {
            if (name == LabelPrefix + mode && ParseLevel(value) is null)
            {
                errors.Invalid(
                    $"metadata.labels[{name}]", $"\"{value}\"", "must be one of privileged, baseline, restricted");
            }
            else if (name == $"{LabelPrefix}{mode}-version" && ParseVersion(value) is null)
            {
                errors.Invalid($"metadata.labels[{name}]", $"\"{value}\"", "must be \"latest\" or \"v1.x\"");
            }
        }
    }

    public override string ToString() =>
        $"{Level.ToString().ToLowerInvariant()}:{(Minor == Latest ? "latest" : $"v1.{Minor}")}";

    private static SecurityLevel? ParseLevel(string value) => value switch
    {
        "privileged" => SecurityLevel.Privileged,
        "baseline" => SecurityLevel.Baseline,
        "restricted" => SecurityLevel.Restricted,
        _ => null,
    };

    private static int? ParseVersion(string value) => value switch
    {
        "latest" => Latest,
        ['v', '1', '.', .. var minor] when minor is not ['0', _, ..]
            && int.TryParse(minor, NumberStyles.None, CultureInfo.InvariantCulture, out var number) => number,
        _ => null,
    };
}
