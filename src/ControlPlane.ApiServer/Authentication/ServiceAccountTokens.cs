using System.Collections.Immutable;
using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Kinds.Secrets;
using ControlPlane.Api.Kinds.ServiceAccounts;

namespace ControlPlane.ApiServer.Authentication;

/// <summary>Converts between ServiceAccount identities and Kubernetes' JWT claims. Pure.</summary>
internal static class ServiceAccountTokens
{
    /// <summary>The issuer of bound tokens, and the audience of the API server.</summary>
    public const string Issuer = "https://kubernetes.default.svc.cluster.local";

    /// <summary>The issuer of the non-expiring tokens in Secrets.</summary>
    public const string LegacyIssuer = "kubernetes/serviceaccount";

    private const string Private = "kubernetes.io";
    private const string Legacy = "kubernetes.io/serviceaccount/";
    private const string ExtraPrefix = "authentication.kubernetes.io/";

    /// <summary>Returns the claims that name an account and the objects that its token is bound to.</summary>
    /// <param name="bound">At most one object of each kind. Next to a pod, a node is only informational.</param>
    public static JsonObject Claims(BoundObject account, IEnumerable<BoundObject> bound)
    {
        var own = new JsonObject { ["namespace"] = account.Key.Namespace };
        foreach (var (key, uid) in bound.Append(account))
        {
            var reference = new JsonObject { ["name"] = key.Name };
            if (uid.Length > 0) reference["uid"] = uid;
            own[key.Resource.Singular] = reference;
        }

        return new() { ["iss"] = Issuer, [Private] = own, ["sub"] = UserName(account.Key) };
    }

    /// <summary>Returns the claims of a Secret's token. The Secret's UID is our addition.</summary>
    public static JsonObject LegacyClaims(BoundObject account, BoundObject secret) => new()
    {
        ["iss"] = LegacyIssuer,
        [Legacy + "namespace"] = account.Key.Namespace,
        [Legacy + "secret.name"] = secret.Key.Name,
        [Legacy + "secret.uid"] = secret.Uid,
        [Legacy + "service-account.name"] = account.Key.Name,
        [Legacy + "service-account.uid"] = account.Uid,
        ["sub"] = UserName(account.Key),
    };

    /// <summary>Reads the result of <see cref="Claims"/>.</summary>
    public static (Caller, Credential) Read(JsonObject claims)
    {
        var own = claims[Private];
        var account = Find(ServiceAccount.Resource)!;
        var pod = Find(Pod.Resource);
        var node = Find(Node.Resource);
        var extra = ImmutableDictionary.CreateBuilder<string, ImmutableArray<string>>();
        extra[ExtraPrefix + "credential-id"] = [$"JTI={claims.Text("jti")}"];
        foreach (var (key, uid) in new[] { pod, node }.OfType<BoundObject>())
        {
            extra[$"{ExtraPrefix}{key.Resource.Singular}-name"] = [key.Name];
            if (uid.Length > 0) extra[$"{ExtraPrefix}{key.Resource.Singular}-uid"] = [uid];
        }

        return (CallerOf(account) with { Extra = extra.ToImmutable() },
            new((pod ?? node ?? Find(Secret.Resource)) is { } bound ? [account, bound] : [account]));

        BoundObject? Find(ResourceDescriptor resource) => own.Object(resource.Singular) is not { } reference ? null
            : new(new ResourceKey(resource, resource.IsNamespaced ? own.Text("namespace") : null,
                reference.Text("name")),
                reference.Text("uid"));
    }

    /// <summary>Reads the result of <see cref="LegacyClaims"/>.</summary>
    public static (Caller, Credential) ReadLegacy(JsonObject claims)
    {
        var account = Find(ServiceAccount.Resource, "service-account");
        return (CallerOf(account), new([account, Find(Secret.Resource, "secret")]));

        BoundObject Find(ResourceDescriptor resource, string claim) => new(
            new ResourceKey(resource, claims.Text(Legacy + "namespace"), claims.Text($"{Legacy}{claim}.name")),
            claims.Text($"{Legacy}{claim}.uid"));
    }

    private static string UserName(ResourceKey account) => $"system:serviceaccount:{account.Namespace}:{account.Name}";

    private static Caller CallerOf(BoundObject account) => new(UserName(account.Key),
        ["system:serviceaccounts", $"system:serviceaccounts:{account.Key.Namespace}", Caller.Authenticated])
    {
        Uid = account.Uid,
    };
}
