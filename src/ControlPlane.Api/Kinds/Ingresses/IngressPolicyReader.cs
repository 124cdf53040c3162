using System.Collections.Immutable;
using System.Text.RegularExpressions;
using ControlPlane.Api.Documents;
using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Api.Rules;
using ControlPlane.Api.Schemas;

namespace ControlPlane.Api.Kinds.Ingresses;

/// <summary>Reads one <see cref="IngressPolicy"/>. An annotation that no step consumes denies or warns.</summary>
/// <param name="hasLoginHost">Whether another Ingress of the namespace serves the host of <c>auth-url</c>.</param>
internal sealed partial class IngressPolicyReader(IngressView ingress, bool hasLoginHost)
{
    private const int IdentityHeadersMax = 32;

    private readonly SortedDictionary<string, string> _unread = new(StringComparer.Ordinal);
    private readonly List<AnnotationProblem> _denials = [], _ineffective = [];

    private IReadOnlyDictionary<string, string> Annotations =>
        ingress.Metadata.Annotations ?? ImmutableDictionary<string, string>.Empty;

    public IngressPolicy Read()
    {
        var ignored = ListAnnotation.Split(Annotations.GetValueOrDefault(IngressPolicy.IgnoreAnnotation)).ToHashSet();
        foreach (var (key, value) in Annotations)
        {
            if (ForeignAnnotations.IsForeign(key) && !ignored.Contains(key)) _unread[key] = value?.Trim() ?? "";
        }

        if (ingress.IsCanary) return ReadCanary();
        ReadFlag("canary");
        var policy = new IngressPolicy
        {
            Namespace = ingress.Metadata.Namespace,
            Allowlist = ReadAllowlist(),
            Denylist = ReadRanges("denylist-source-range"),
            BasicAuth = ReadBasicAuth(),
            ForwardAuth = ReadForwardAuth(),
            SatisfiesAny = Read("satisfy", text => text is "any" or "all", "any or all", _ineffective) == "any",
            MaintenancePage = Annotations.GetValueOrDefault(IngressPolicy.MaintenanceAnnotation),
            Routing = ReadRouting(),
            Messages = ReadMessageRules(),
            Denials = _denials,
            Ineffective = _ineffective,
        };
        const string Reason = "the built-in ingress does not apply it";
        foreach (var (key, value) in _unread)
        {
            if (ForeignAnnotations.MayRestrict(key, value))
            {
                _denials.Add(new(key, $"it may restrict access, and {Reason}"));
            }
            else _ineffective.Add(new(key, Reason));
        }

        return policy;
    }

    // ingress-nginx ignores a canary's access rules too. Applying them would lock out the main Ingress's visitors.
    private IngressPolicy ReadCanary()
    {
        const string Unprotected = "a canary's access rules protect nothing; set it on the main Ingress";
        var total = ReadNumber("canary-weight-total", 1, int.MaxValue) ?? 100;
        var rule = new CanaryRule(ReadNumber("canary-weight", 0, total) ?? 0, total)
        {
            Header = Read("canary-by-header", Token().IsMatch, "a header's name", _ineffective),
            HeaderValue = Read("canary-by-header-value") is { Length: > 0 } wanted ? wanted : null,
            Cookie = Read("canary-by-cookie", Token().IsMatch, "a cookie's name", _ineffective),
        };
        if (rule.HeaderValue is null && Read("canary-by-header-pattern") is { Length: > 0 })
        {
            const string Reason = "patterns are not supported; use canary-by-header-value";
            _ineffective.Add(new($"{IngressPolicy.Nginx}canary-by-header-pattern", Reason));
            rule = rule with { Header = null };
        }

        foreach (var (key, value) in _unread)
        {
            if (ForeignAnnotations.MayRestrict(key, value)) _ineffective.Add(new(key, Unprotected));
        }

        return new() { Canary = rule, Ineffective = _ineffective };
    }

    private int? ReadNumber(string name, int min, int max)
    {
        if (Read(name) is not { } text) return null;
        if (int.TryParse(text, out var number) && number >= min && number <= max) return number;
        _ineffective.Add(Invalid(name, text, $"a whole number from {min} to {max}"));
        return null;
    }

    private static AnnotationProblem Invalid(string name, string value, string expected) =>
        new(IngressPolicy.Nginx + name, $"\"{Excerpt.Of(value, 80)}\" is not {expected}");

    private string? Read(string name) => _unread.Remove(IngressPolicy.Nginx + name, out var value) ? value : null;

    /// <returns>Null if the annotation is absent or invalid.</returns>
    private string? Read(string name, Func<string, bool> isValid, string expected, List<AnnotationProblem> problems)
    {
        var value = Read(name);
        if (value is null || isValid(value)) return value;
        problems.Add(Invalid(name, value, expected));
        return null;
    }

    private bool ReadFlag(string name) =>
        Read(name, text => bool.TryParse(text, out _), "true or false", _ineffective) is { } flag && bool.Parse(flag);

    private NetworkRange[]? ReadAllowlist()
    {
        var current = ReadRanges("allowlist-source-range");
        var legacy = ReadRanges("whitelist-source-range");
        if (current is not null && legacy is not null && !current.SequenceEqual(legacy))
        {
            _denials.Add(new($"{IngressPolicy.Nginx}whitelist-source-range", "it differs from allowlist-source-range"));
        }

        return current ?? legacy;
    }

    private NetworkRange[]? ReadRanges(string name)
    {
        if (Read(name) is not { } list) return null;
        var ranges = new List<NetworkRange>();
        foreach (var element in ListAnnotation.Split(list).DefaultIfEmpty(""))
        {
            if (IngressPolicy.RangeOf(element) is not { } range)
            {
                _denials.Add(Invalid(name, element, "an IP address or a CIDR"));
                return null;
            }

            ranges.Add(range);
        }

        return [.. ranges];
    }

    private BasicAuthRule? ReadBasicAuth()
    {
        if (Read("auth-type", type => type == "basic", "basic", _denials) is null) return null;
        var format = Read(
            "auth-secret-type", type => type is "auth-file" or "auth-map", "auth-file or auth-map", _denials);
        var realm = Read("auth-realm", Realm().IsMatch, "up to 256 ASCII characters without quotes", _ineffective);
        if (Read("auth-secret") is not { } given)
        {
            _denials.Add(new($"{IngressPolicy.Nginx}auth-type", "it needs auth-secret"));
            return null;
        }

        var name = given.Split('/') is [var owner, var last] && owner == ingress.Metadata.Namespace ? last : given;
        if (ObjectNames.Dns1123SubdomainProblem(name) is null) return new(name, format == "auth-map", realm ?? "");
        _denials.Add(Invalid("auth-secret", given, "the name of a Secret in this namespace"));
        return null;
    }

    private ForwardAuthRule? ReadForwardAuth()
    {
        if (Read("auth-url", UrlTemplate.IsValid, UrlTemplate.Expected, _denials) is not { } url) return null;
        var signIn = ReadSignIn();
        if (ParseAuthUrl(url) is not { } rule)
        {
            _denials.Add(Invalid("auth-url", url, "in this namespace, as https://$host/PATH and "
                + $"http://SERVICE.{ingress.Metadata.Namespace}.svc:PORT/PATH are"));
            return null;
        }

        var method = Read("auth-method", text => text is "GET" or "HEAD" or "POST", "GET, HEAD or POST", _denials);
        var headers = Read("auth-response-headers", text => AreIdentityHeaders(ListAnnotation.Split(text)),
            $"a list of up to {IdentityHeadersMax} end-to-end headers", _denials);
        return rule with
        {
            Method = method ?? rule.Method,
            SignIn = signIn,
            IdentityHeaders = ListAnnotation.Split(headers),
            AlwaysSetsCookie = ReadFlag("auth-always-set-cookie"),
        };

        static bool AreIdentityHeaders(string[] names) => names.Length <= IdentityHeadersMax
            && names.All(HeaderSnippet.MaySet);
    }

    private ForwardAuthRule? ParseAuthUrl(string url)
    {
        if (AuthUrl().Match(url) is not { Success: true, Groups: var parts }) return null;
        var host = parts["host"].Value;
        var target = parts["target"].Success ? parts["target"].Value : "/";
        var isOwnHost = host is "$host" or "$http_host" || ingress.Hosts.Contains(host);
        if (isOwnHost) return parts["port"].Success ? null : new(host[0] == '$' ? null : host, null, target);

        var service = host.Split('.')[0];
        var qualified = $"{service}.{ingress.Metadata.Namespace}";
        string[] names = [service, qualified, $"{qualified}.svc", $"{qualified}.svc.{ClusterNetwork.Domain}"];
        if (parts["scheme"].Value != "http" || !names.Contains(host.TrimEnd('.')))
        {
            return hasLoginHost && !parts["port"].Success ? new(host, null, target) { IsLoginHost = true } : null;
        }

        var port = new IngressServicePort(Number: int.TryParse(parts["port"].Value, out var number) ? number : 80);
        return new(host, new IngressServiceBackend(service, port), target);
    }

    private string? ReadSignIn()
    {
        if (Read("auth-signin", UrlTemplate.IsValid, UrlTemplate.Expected, _ineffective) is not { } url) return null;
        var parameter = Read("auth-signin-redirect-param", Word().IsMatch, "a parameter's name", _ineffective) ?? "rd";
        if (url.Contains($"?{parameter}=") || url.Contains($"&{parameter}=")) return url;
        return $"{url}{(url.Contains('?') ? '&' : '?')}{parameter}=$scheme://$http_host$escaped_request_uri";
    }

    private RoutingRules? ReadRouting()
    {
        var target = Read("rewrite-target", RewritePath().IsMatch, "a path with $1 to $9, and no query", _ineffective);
        var rules = new RoutingRules
        {
            Redirect = ReadRedirect("temporal-redirect", 302) ?? ReadRedirect("permanent-redirect", 301),
            HostRedirects = ReadHostRedirects(),
            RedirectsWww = ReadFlag("from-to-www-redirect"),
            HttpsHosts = ReadHttpsHosts(),
            AppRoot = Read("app-root", path => path is ['/', _, ..] && UrlTemplate.IsValid(path),
                $"a path below / {UrlTemplate.Variables}", _ineffective),
            RewriteTarget = target,
            UsesPatterns = ReadFlag("use-regex") || target is not null,
        };
        var paths = (ingress.Spec.Rules ?? []).SelectMany(rule => rule.Http?.Paths ?? []).Select(one => one.Path ?? "");
        if (rules.UsesPatterns && paths.FirstOrDefault(path => PrefixPattern.Parse(path).Ending is null) is { } other)
        {
            var name = target is null ? "use-regex" : "rewrite-target";
            _ineffective.Add(Invalid(name, other, "a literal prefix with an ending such as (/|$)(.*)"));
        }

        return rules == new RoutingRules() ? null : rules;
    }

    private (int, string)? ReadRedirect(string name, int defaultStatus)
    {
        if (Read(name, UrlTemplate.IsValid, UrlTemplate.Expected, _ineffective) is not { } url) return null;
        var code = Read($"{name}-code", text => text is "301" or "302" or "303" or "307" or "308",
            "301, 302, 303, 307 or 308", _ineffective);
        return (int.TryParse(code, out var status) ? status : defaultStatus, url);
    }

    private HashSet<string>? ReadHttpsHosts()
    {
        // A browser would send the password in clear.
        var hasPassword = Annotations.ContainsKey($"{IngressPolicy.Nginx}auth-type");
        var isUndecided = !_unread.ContainsKey($"{IngressPolicy.Nginx}ssl-redirect");
        var wantsHttps = ReadFlag("ssl-redirect") || (hasPassword && isUndecided && ingress.Spec.Tls is [_, ..]);
        if (ReadFlag("force-ssl-redirect")) return [""];
        return wantsHttps ? ingress.TlsHosts() : null;
    }

    private Dictionary<string, string>? ReadHostRedirects()
    {
        var redirects = new Dictionary<string, string>();
        foreach (var pair in ListAnnotation.Split(Annotations.GetValueOrDefault(IngressPolicy.RedirectsAnnotation)))
        {
            var hosts = pair.Split('=');
            if (hosts.Length != 2 || hosts.Any(host => ObjectNames.Dns1123SubdomainProblem(host) is not null))
            {
                _ineffective.Add(new(IngressPolicy.RedirectsAnnotation, $"{Excerpt.Of(pair, 80)} is not HOST=HOST"));
                return null;
            }

            redirects[hosts[0]] = hosts[1];
        }

        return redirects.Count > 0 ? redirects : null;
    }

    // Variables are allowed only in the query, so that a visitor cannot choose which of the service's pages decides.
    [GeneratedRegex(@"^(?<scheme>[^:/]+)://(?<host>\$host|\$http_host|[a-z0-9.-]+)(:(?<port>[0-9]{1,5}))?"
        + @"(?<target>/[^?$#]*(\?[^#]*)?)?\z")]
    private static partial Regex AuthUrl();

    [GeneratedRegex(@"^(?=[/$])[!-~-[$?#]]{0,512}(\$[1-9][!-~-[$?#]]{0,512}){0,4}\z")]
    private static partial Regex RewritePath();

    [GeneratedRegex(@"^[ -~-[""\\]]{0,256}\z")]
    private static partial Regex Realm();

    [GeneratedRegex(@"^[A-Za-z0-9_-]{1,128}\z")]
    private static partial Regex Word();

    [GeneratedRegex(@"^[A-Za-z0-9_.-]{1,128}\z")]
    private static partial Regex Token();
}
