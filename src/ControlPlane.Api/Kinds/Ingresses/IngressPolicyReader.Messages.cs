using System.Globalization;
using System.Text.RegularExpressions;
using ControlPlane.Api.Rules;

namespace ControlPlane.Api.Kinds.Ingresses;

// Reads CORS, the body's size and the snippets, with ingress-nginx's defaults.
internal sealed partial class IngressPolicyReader
{
    private const int OriginsMax = 100;
    private const string CorsMethods = "GET, PUT, POST, DELETE, PATCH, OPTIONS";

    private const string CorsHeaders =
        "DNT,Keep-Alive,User-Agent,X-Requested-With,If-Modified-Since,Cache-Control,Content-Type,Range,Authorization";

    private MessageRules? ReadMessageRules()
    {
        var rules = new MessageRules(ReadCors(), ReadBodySize(), ReadHeaderRules());
        return rules is { Cors: null, BodySizeMaxBytes: null, Headers: [] } ? null : rules;
    }

    private long? ReadBodySize()
    {
        if (Read("proxy-body-size", Size().IsMatch, "a size such as 8m", _ineffective) is not { } size) return null;
        var unit = "kmg".IndexOf(char.ToLowerInvariant(size[^1])) + 1;
        var number = long.Parse(unit == 0 ? size : size[..^1], CultureInfo.InvariantCulture);
        return number == 0 ? null : number << (10 * unit);
    }

    private CorsRule? ReadCors()
    {
        if (!ReadFlag("enable-cors")) return null;
        var credentials = Read("cors-allow-credentials", text => bool.TryParse(text, out _), "true or false",
            _ineffective);
        var maxAge = Read("cors-max-age", Seconds().IsMatch, "a number of seconds", _ineffective);
        (string Name, string Value)[] headers =
        [
            ("Access-Control-Allow-Credentials", bool.Parse(credentials ?? "true") ? "true" : ""),
            ("Access-Control-Allow-Methods", ReadNames("cors-allow-methods") ?? CorsMethods),
            ("Access-Control-Allow-Headers", ReadNames("cors-allow-headers") ?? CorsHeaders),
            ("Access-Control-Expose-Headers", ReadNames("cors-expose-headers") ?? ""),
            ("Access-Control-Max-Age", maxAge ?? "1728000"),
        ];
        return new(ReadOrigins(), Array.FindAll(headers, header => header.Value != ""));

        string? ReadNames(string name) => Read(name, Names().IsMatch, "a list of names on one line", _ineffective);
    }

    // An invalid origin must not fall back to the default, which allows all.
    private string[] ReadOrigins()
    {
        const string Name = "cors-allow-origin";
        var listed = ListAnnotation.Split(Read(Name) ?? "*");
        var valid = listed.Where(origin => Origin().IsMatch(origin)).Take(OriginsMax).ToArray();
        if (listed.Except(valid).FirstOrDefault() is { } other)
        {
            _ineffective.Add(Invalid(Name, other, $"one of up to {OriginsMax} origins such as https://shop.example"));
        }

        return valid;
    }

    private HeaderRule[] ReadHeaderRules()
    {
        var ofServer = ReadSnippet("server-snippet");
        var ofLocation = ReadSnippet("configuration-snippet");

        // A location inherits add_header only if it has none of its own.
        if (ofLocation.Exists(IsAdded)) ofServer.RemoveAll(IsAdded);
        return [.. ofServer.Concat(ofLocation).OrderBy(IsAdded)];

        static bool IsAdded(HeaderRule rule) => rule.Action is HeaderAction.Add or HeaderAction.AddAlways;
    }

    private List<HeaderRule> ReadSnippet(string name)
    {
        if (Read(name) is not { } snippet || !ForeignAnnotations.MayRestrict(name, snippet)) return [];
        if (HeaderSnippet.Parse(snippet, out var rest) is { } rules) return rules;
        var expected = $"a literal header (at most {HeaderSnippet.RulesMax} in {HeaderSnippet.LengthMax / 1024} KiB), "
            + "so it may restrict access";
        _denials.Add(Invalid(name, rest.Split('\n', 2)[0].TrimEnd(), expected));
        return [];
    }

    [GeneratedRegex(@"^([0-9]{1,18}|[0-9]{1,9}[kKmMgG])\z")]
    private static partial Regex Size();

    [GeneratedRegex(@"^[0-9]{1,9}\z")]
    private static partial Regex Seconds();

    [GeneratedRegex(@"^[A-Za-z0-9_*, -]{1,4096}\z")]
    private static partial Regex Names();

    [GeneratedRegex(@"^(\*|null|[a-z-]{1,32}://(\*\.)?[A-Za-z0-9.-]{1,253}(:[0-9]{1,5})?)\z")]
    private static partial Regex Origin();
}
