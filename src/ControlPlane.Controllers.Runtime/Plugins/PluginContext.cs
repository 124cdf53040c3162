using System.Collections.Frozen;
using System.Security.Cryptography;
using System.Text;

namespace ControlPlane.Controllers.Runtime.Plugins;

/// <summary>What the controllers of one plug-in share.</summary>
/// <param name="Name">The plug-in's name, which is part of its finalizers and annotations.</param>
public sealed record PluginContext(string Name, FaultIsolator Faults)
{
    // Leaves room for a prefix within the 63 characters of an annotation's name.
    private const int SlugLengthMax = 55;

    private const int HashLength = 8;

    /// <summary>The custom kinds whose definitions have no status subresource.</summary>
    public IReadOnlySet<GroupVersionKind> InlineStatusKinds { get; init; } = FrozenSet<GroupVersionKind>.Empty;

    /// <summary>
    /// Returns a form of a name that is valid in the names of objects, annotations and finalizers. A valid name is only
    /// lowercased. Any other gets a hash, so that distinct names stay distinct.
    /// </summary>
    public static string SlugOf(string name)
    {
        var lower = name.ToLowerInvariant();
        var isValid = lower.Length <= SlugLengthMax && lower.Split('.').All(label =>
            label is [not '-', ..] and [.., not '-'] && label.All(c => char.IsAsciiLetterOrDigit(c) || c == '-'));
        if (isValid) return lower;
        var start = lower.Take(SlugLengthMax - HashLength - 1).Select(c => char.IsAsciiLetterOrDigit(c) ? c : '-');
        var hash = Convert.ToHexStringLower(SHA256.HashData(Encoding.UTF8.GetBytes(lower)))[..HashLength];
        return $"{string.Concat(start)}-{hash}".TrimStart('-');
    }
}
