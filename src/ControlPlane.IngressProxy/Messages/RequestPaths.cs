using System.Globalization;
using System.Numerics;
using System.Text;
using Microsoft.AspNetCore.Http;

namespace ControlPlane.IngressProxy.Messages;

/// <summary>
/// The paths that a pod may take a request target for. The target is forwarded unchanged and servers normalize it in
/// different ways, so a request is routed only if all of these paths lead to the same backend.
/// </summary>
internal static class RequestPaths
{
    // Bounds the work for one request: a path of 4 KiB may need every step, and the longest one two.
    private const int NormalizedSizeMaxBytes = 4 * ProxyLimits.TargetSizeMaxBytes;

    [Flags]
    private enum Steps
    {
        None = 0,
        CutFragment = 1,
        DecodeSlashes = 2,
        ConvertBackslashes = 4,
        MergeSlashes = 8,
        ResolveDots = 16,

        // Servlet containers take "..;x" for "..".
        CutDotParameters = 32,
    }

    /// <summary>Returns at least one percent-decoded path, and at most 64.</summary>
    /// <param name="target">The path and query, with one character for each byte.</param>
    /// <exception cref="BadHttpRequestException">The paths together would be too long.</exception>
    public static IEnumerable<string> Of(string target)
    {
        if (target == "*") return [""];
        var path = EscapeNonAscii(target.IndexOf('?') is >= 0 and var end ? target[..end] : target);
        var decoded = Uri.UnescapeDataString(path);
        var relevant = (path.Contains('#') ? Steps.CutFragment : 0)
            | (path.Contains("%2F", StringComparison.OrdinalIgnoreCase) ? Steps.DecodeSlashes : 0)
            | (decoded.Contains('\\') ? Steps.ConvertBackslashes : 0);
        decoded = decoded.Replace('\\', '/');
        relevant |= (decoded.Contains("//", StringComparison.Ordinal) ? Steps.MergeSlashes : 0)
            | (decoded.Contains("/.", StringComparison.Ordinal) ? Steps.ResolveDots : 0)
            | (decoded.Contains(".;", StringComparison.Ordinal) ? Steps.CutDotParameters : 0);
        if (relevant == Steps.None) return [decoded];
        if (path.Length << BitOperations.PopCount((uint)relevant) > NormalizedSizeMaxBytes)
        {
            throw new BadHttpRequestException("the path is too long to be normalized; shorten it, or remove its dot "
                + "segments, backslashes, and repeated or encoded slashes", 414);
        }

        return Enumerable.Range(0, (int)relevant + 1).Select(bits => (Steps)bits)
            .Where(steps => relevant.HasFlag(steps)).Select(steps => Normalize(path, steps));
    }

    /// <summary>Percent-encodes the bytes above 127 of a string that has one character for each byte.</summary>
    public static string EscapeNonAscii(string bytes)
    {
        if (Ascii.IsValid(bytes)) return bytes;
        var escaped = new StringBuilder();
        foreach (var one in bytes)
        {
            if (char.IsAscii(one)) escaped.Append(one);
            else escaped.Append(CultureInfo.InvariantCulture, $"%{(int)one:X2}");
        }

        return escaped.ToString();
    }

    /// <summary>Merges the slashes and resolves the dot segments of a decoded path.</summary>
    public static string Resolve(string path) => Resolve(path, Steps.MergeSlashes | Steps.ResolveDots);

    private static string Normalize(string path, Steps steps)
    {
        if (steps.HasFlag(Steps.CutFragment)) path = path[..path.IndexOf('#')];
        if (!steps.HasFlag(Steps.DecodeSlashes))
        {
            path = path.Replace("%2F", "%252F", StringComparison.OrdinalIgnoreCase);
        }

        path = Uri.UnescapeDataString(path);
        if (steps.HasFlag(Steps.ConvertBackslashes)) path = path.Replace('\\', '/');
        return Resolve(path, steps);
    }

    private static string Resolve(string path, Steps steps)
    {
        var segments = path.Split('/');
        List<string> kept = [""];
        for (var i = 1; i < segments.Length; i++)
        {
            var name = segments[i].AsSpan();
            if (steps.HasFlag(Steps.CutDotParameters) && name.IndexOf(';') is >= 0 and var end) name = name[..end];
            var isDropped = name is "." or ".." ? steps.HasFlag(Steps.ResolveDots)
                : segments[i] == "" && steps.HasFlag(Steps.MergeSlashes);
            if (isDropped && name is ".." && kept.Count > 1) kept.RemoveAt(kept.Count - 1);
            if (!isDropped) kept.Add(segments[i]);
            else if (i == segments.Length - 1) kept.Add("");
        }

        return string.Join('/', kept);
    }
}
