using System.Runtime.CompilerServices;
using ControlPlane.Api.Rules;

namespace ControlPlane.Api.Kinds.Ingresses;

/// <summary>
/// The rules in the annotations of an Ingress (ADR 210). The proxy enforces them, and admission, the controller and
/// <c>doctor</c> report on them. Immutable.
/// </summary>
internal sealed class IngressPolicy
{
    public const string Nginx = "nginx.ingress.kubernetes.io/";

    public const string CanaryAnnotation = $"{Nginx}canary";

    /// <summary>Lists annotations that count as absent, which accepts the risk of serving without them.</summary>
    public const string IgnoreAnnotation = "controlplane.dev/ignore-annotations";

    /// <summary>The HTML page that all requests get, with 503.</summary>
    public const string MaintenanceAnnotation = "controlplane.dev/maintenance-page";

    /// <summary>A list of <c>FROM=TO</c>, where <c>FROM</c> is a host of the Ingress.</summary>
    public const string RedirectsAnnotation = "controlplane.dev/redirect-hosts";

    /// <summary>Admission rejects the write unless a built-in proxy serves it, and otherwise removes this.</summary>
    public const string RequireAnnotation = "controlplane.dev/require-rules";

    /// <summary>The value of <see cref="RequireAnnotation"/> for a rule that must also guard the Service.</summary>
    public const string RequiresGuard = "guard";

    /// <summary>On each proxy's Lease. Without it, a server of 0.7 would report that rules are ignored.</summary>
    public const string SupportAnnotation = "controlplane.dev/ingress-rules";

    /// <summary>Reasons of events.</summary>
    public const string DeniedReason = "AccessDenied", EnforcedReason = "RulesEnforced",
        NoClassReason = "NoIngressClass";

    private static readonly ConditionalWeakTable<IngressView, IngressPolicy> Cache = [], LoginHostCache = [];

    public string? Namespace { get; init; }

    /// <summary>The restrictions that cannot be honored. With any, all requests get 403.</summary>
    public IReadOnlyList<AnnotationProblem> Denials { get; init; } = [];

    /// <summary>The other annotations that have no effect.</summary>
    public IReadOnlyList<AnnotationProblem> Ineffective { get; init; } = [];

    public NetworkRange[]? Allowlist { get; init; }

    public NetworkRange[]? Denylist { get; init; }

    public BasicAuthRule? BasicAuth { get; init; }

    public ForwardAuthRule? ForwardAuth { get; init; }

    /// <summary>Whether one of the allowlist, the password and the authentication service suffices.</summary>
    public bool SatisfiesAny { get; init; }

    public string? MaintenancePage { get; init; }

    /// <summary>Null if there are none.</summary>
    public RoutingRules? Routing { get; init; }

    /// <summary>Null if there are none.</summary>
    public MessageRules? Messages { get; init; }

    /// <summary>If set, the Ingress has no routes or other rules of its own.</summary>
    public CanaryRule? Canary { get; init; }

    public bool RestrictsAccess => Denials.Count > 0 || Allowlist is not null || Denylist is not null
        || BasicAuth is not null || ForwardAuth is not null || MaintenancePage is not null;

    /// <summary>Returns the rules that apply if no other Ingress serves the host of <c>auth-url</c>.</summary>
    public static IngressPolicy Of(IngressView ingress) =>
        Cache.GetValue(ingress, static one => new IngressPolicyReader(one, hasLoginHost: false).Read());

    /// <param name="isOwnHost">Returns whether the namespace of the Ingress serves exactly this name.</param>
    public static IngressPolicy Of(IngressView ingress, Func<string, bool> isOwnHost)
    {
        var policy = LoginHostCache.GetValue(
            ingress, static one => new IngressPolicyReader(one, hasLoginHost: true).Read());
        if (policy.ForwardAuth is not { IsLoginHost: true, Host: { } host } || isOwnHost(host)) return policy;
        return Of(ingress);
    }

    /// <summary>Returns the Secrets that the proxy reads for an Ingress: those of TLS, and the passwords.</summary>
    public static IEnumerable<string> SecretsOf(IngressView ingress) =>
        Of(ingress).BasicAuth is { } auth ? ingress.SecretNames.Append(auth.Secret) : ingress.SecretNames;

    /// <summary>Reads a CIDR, or one address. Returns null if it is neither.</summary>
    public static NetworkRange? RangeOf(string text)
    {
        if (NetworkRange.TryParse(text, out var range)) return range;
        return NetworkAddress.TryParse(text, out var address) ? new NetworkRange(address, address.BitCount) : null;
    }
}

/// <param name="Reason">Follows the annotation's name and a colon.</param>
internal sealed record AnnotationProblem(string Key, string Reason)
{
    public const string DenialRemedy =
        $"correct or remove the annotation, or accept the risk by listing it in {IngressPolicy.IgnoreAnnotation}";

    public override string ToString() => $"{Key}: {Reason}";
}

/// <param name="IsMap">Whether the Secret's keys are users. Otherwise its key <c>auth</c> is an htpasswd file.</param>
internal sealed record BasicAuthRule(string Secret, bool IsMap, string Realm);

/// <param name="Host">Null for the host of the request.</param>
/// <param name="Service">Null if the routes of <paramref name="Host"/> lead to the authentication service.</param>
/// <param name="Target">The path and query, as a <see cref="UrlTemplate"/>.</param>
internal sealed record ForwardAuthRule(string? Host, IngressServiceBackend? Service, string Target)
{
    public string Method { get; init; } = "GET";

    /// <summary>The <see cref="UrlTemplate"/> to which a 401 redirects, or null.</summary>
    public string? SignIn { get; init; }

    /// <summary>The headers that the pod gets from the service's response, and never from the client.</summary>
    public string[] IdentityHeaders { get; init; } = [];

    public bool AlwaysSetsCookie { get; init; }

    /// <summary>Whether the host is not one of the protected Ingress.</summary>
    public bool IsLoginHost { get; init; }
}

/// <summary>The rules that do not restrict access.</summary>
internal sealed record RoutingRules
{
    /// <summary>The URL is a <see cref="UrlTemplate"/>.</summary>
    public (int Status, string Url)? Redirect { get; init; }

    public IReadOnlyDictionary<string, string>? HostRedirects { get; init; }

    public bool RedirectsWww { get; init; }

    /// <summary>The hosts that redirect to HTTPS. They may be wildcards, or "" for all.</summary>
    public IReadOnlySet<string>? HttpsHosts { get; init; }

    public string? AppRoot { get; init; }

    /// <summary>A path, in which <c>$1</c> to <c>$9</c> are the groups of a <see cref="PrefixPattern"/>.</summary>
    public string? RewriteTarget { get; init; }

    public bool UsesPatterns { get; init; }
}
