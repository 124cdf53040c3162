using System.Text.RegularExpressions;
using ControlPlane.Api.Quantities;

namespace ControlPlane.Controllers.Runtime;

/// <summary>A rejection by a ResourceQuota, parsed from Kubernetes' message because it has no reason code.</summary>
/// <param name="Message">The error without the name of the rejected object.</param>
/// <param name="Excess">For each exceeded resource, the amount that must be freed.</param>
internal sealed partial record ExceededQuota(string Message, IReadOnlyDictionary<string, Quantity> Excess)
{
    /// <summary>Returns the first quota that rejected a write, or null if the status has another cause.</summary>
    public static ExceededQuota? Parse(ApiStatus status) => status.Code == 403 ? Parse(status.Message) : null;

    /// <summary>Returns all quotas that rejected a write, or null if the status also has another cause.</summary>
    public static List<ExceededQuota>? ParseAll(ApiStatus status)
    {
        var causes = status.Details is { Causes: { IsDefault: false } listed } ? listed : [];
        var quotas = causes.Select(cause => Parse(cause.Message)).Prepend(Parse(status)).ToList();
        return quotas.Contains(null) ? null : [.. quotas.OfType<ExceededQuota>()];
    }

    /// <summary>Whether the number of objects is at its limit, so that no object of the kind would fit.</summary>
    public bool Counts(ResourceDescriptor resource) =>
        Excess.Keys.Any(name => name == resource.Plural || name.StartsWith("count/", StringComparison.Ordinal));

    private static ExceededQuota? Parse(string message)
    {
        if (Pattern.Match(message) is not { Success: true } match) return null;
        var excess = new Dictionary<string, Quantity>();
        foreach (var part in (ReadOnlySpan<string>)["requested", "used", "limited"])
        {
            foreach (var entry in match.Groups[part].Value.Split(','))
            {
                if (entry.Split('=') is not [var name, var text] || !Quantity.TryParse(text, out var amount))
                {
                    return null;
                }

                var sum = excess.GetValueOrDefault(name);
                excess[name] = part == "limited" ? sum - amount : sum + amount;
            }
        }

        return new(match.Groups["message"].Value, excess);
    }

    [GeneratedRegex(@"^\S+ ""[^""]*"" is forbidden: (?<message>exceeded quota: \S+, "
        + @"requested: (?<requested>\S+), used: (?<used>\S+), limited: (?<limited>\S+))$")]
    private static partial Regex Pattern { get; }
}
