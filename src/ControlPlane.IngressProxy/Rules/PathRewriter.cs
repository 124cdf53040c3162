using System.Globalization;
using System.Text;
using System.Text.RegularExpressions;
using ControlPlane.Api.Kinds.Ingresses;
using ControlPlane.IngressProxy.Messages;
using Microsoft.AspNetCore.Http;

namespace ControlPlane.IngressProxy.Rules;

/// <summary>Applies <c>rewrite-target</c> as nginx does: to the normalized path, which is then encoded again.</summary>
internal static partial class PathRewriter
{
    /// <param name="target">The path and query, with one character for each byte.</param>
    /// <exception cref="BadHttpRequestException">The result could leave the directory of the replacement.</exception>
    public static string Rewrite(string target, PrefixPattern pattern, string replacement)
    {
        var parts = target.Split('#', 2)[0].Split('?', 2);
        var decoded = Escape().Replace(parts[0],
            escape => $"{(char)int.Parse(escape.ValueSpan[1..], NumberStyles.HexNumber)}");
        var path = RequestPaths.Resolve(decoded);
        var prefixLength = Math.Min(path.Length, Encoding.UTF8.GetByteCount(pattern.Prefix));
        var groups = pattern.Ending!.Match(path[prefixLength..]).Groups;
        var rewritten = Reference().Replace(replacement, reference => groups[reference.Value[1] - '0'].Value);
        if (!rewritten.StartsWith('/')) rewritten = $"/{rewritten}";
        if (ParentSegment().IsMatch(rewritten)) throw new BadHttpRequestException("the rewritten path contains \"..\"");
        var encoded = Reserved().Replace(rewritten, one => $"%{(int)one.Value[0]:X2}");
        return parts is [_, not "" and var query] ? $"{encoded}?{query}" : encoded;
    }

    [GeneratedRegex("%[0-9A-Fa-f]{2}")]
    private static partial Regex Escape();

    [GeneratedRegex(@"\$[1-9]")]
    private static partial Regex Reference();

    [GeneratedRegex(@"[/\\]\.\.([/\\;]|\z)")]
    private static partial Regex ParentSegment();

    [GeneratedRegex(@"[^!-~]|[""#%<>?\\^`{|}]")]
    private static partial Regex Reserved();
}
