using System.Collections.Frozen;
using System.Text;
using System.Text.RegularExpressions;

namespace ControlPlane.ApiServer.Proxying;

/// <summary>Rewrites the URLs in a proxied HTML page while it streams, as kube-apiserver does.</summary>
/// <param name="rewrite">Maps an attribute's value to its replacement.</param>
internal sealed partial class HtmlLinks(Func<string, string> rewrite)
{
    // A longer tag is passed on unchanged.
    private const int HeldBackMax = 64 << 10;

    private static readonly FrozenSet<string> UrlAttributes = FrozenSet.Create(StringComparer.OrdinalIgnoreCase,
        "a href", "applet codebase", "area href", "audio src", "base href", "blockquote cite", "body background",
        "button formaction", "command icon", "del cite", "embed src", "form action", "frame longdesc", "frame src",
        "head profile", "html manifest", "iframe longdesc", "iframe src", "img longdesc", "img src", "img usemap",
        "input formaction", "input src", "input usemap", "ins cite", "link href", "object classid", "object codebase",
        "object data", "object usemap", "q cite", "script src", "source src", "video poster", "video src");

    // The open element whose content is not markup, or null.
    private string? _rawElement;

    public async Task CopyAsync(Stream source, Stream destination, CancellationToken cancellationToken)
    {
        var buffer = new byte[16 << 10];
        var held = "";
        while (await source.ReadAsync(buffer, cancellationToken) is > 0 and var count)
        {
            // Latin-1 preserves the bytes of every encoding.
            var text = held + Encoding.Latin1.GetString(buffer, 0, count);
            var open = text.LastIndexOf('<');
            var end = open > text.LastIndexOf('>') && text.Length - open < HeldBackMax ? open : text.Length;
            held = text[end..];
            var rewritten = Tag().Replace(text[..end], RewriteTag);
            await destination.WriteAsync(Encoding.Latin1.GetBytes(rewritten), cancellationToken);
        }

        await destination.WriteAsync(Encoding.Latin1.GetBytes(held), cancellationToken);
    }

    private string RewriteTag(Match tag)
    {
        var name = tag.Groups["name"].Value.ToLowerInvariant();
        if (_rawElement is not null)
        {
            if (name == $"/{_rawElement}") _rawElement = null;
            return tag.Value;
        }

        if (name is "script" or "style" or "textarea" or "title") _rawElement = name;
        return Attribute().Replace(tag.Value, attribute =>
            attribute.Groups is [_, var key, var opening, var value] && UrlAttributes.Contains($"{name} {key.Value}")
                ? key.Value + opening.Value + rewrite(value.Value)
                : attribute.Value);
    }

    [GeneratedRegex("<(?<name>/?[a-zA-Z]+)[^<>]*>", RegexOptions.NonBacktracking)]
    private static partial Regex Tag();

    [GeneratedRegex("""(?<=\s)([\w-]+)(\s*=\s*["']?)((?<=")[^"]*|(?<=')[^']*|[^\s>]*)""")]
    private static partial Regex Attribute();
}
