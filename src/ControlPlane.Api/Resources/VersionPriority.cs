using System.Globalization;
using System.Text.RegularExpressions;

namespace ControlPlane.Api.Resources;

/// <summary>
/// Orders API versions by Kubernetes' priority, highest first: v2, v1, v2beta1, v1beta2, v1alpha1, and then all other
/// names alphabetically.
/// </summary>
public sealed partial class VersionPriority : IComparer<string>
{
    public static VersionPriority Instance { get; } = new();

    public int Compare(string? x, string? y)
    {
        var order = RankOf(y!).CompareTo(RankOf(x!));
        return order != 0 ? order : string.CompareOrdinal(x, y);
    }

    // Ranks by stage (3 for GA, 0 for a nonstandard name), then by the numbers.
    private static (int Stage, int Major, int Minor) RankOf(string version)
    {
        var parts = Form().Match(version);
        if (!parts.Success) return default;
        var stage = parts.Groups["stage"].Value switch { "" => 3, "beta" => 2, _ => 1 };
        return (stage, NumberOf(parts.Groups["major"]), NumberOf(parts.Groups["minor"]));
    }

    private static int NumberOf(Group digits) =>
        int.TryParse(digits.Value, NumberStyles.None, CultureInfo.InvariantCulture, out var number) ? number : 0;

    [GeneratedRegex(@"^v(?<major>[0-9]+)((?<stage>alpha|beta)(?<minor>[0-9]+))?$")]
    private static partial Regex Form();
}
