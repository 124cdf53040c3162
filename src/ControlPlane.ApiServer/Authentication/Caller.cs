using System.Collections.Immutable;
using System.Text.Json.Nodes;

namespace ControlPlane.ApiServer.Authentication;

/// <summary>An authenticated user. REST, the hub and in-process clients share this identity.</summary>
/// <param name="Name">Such as <c>admin</c> or <c>system:node:n1</c>.</param>
/// <param name="Groups">Such as <c>system:masters</c>.</param>
public sealed record Caller(string Name, ImmutableArray<string> Groups)
{
    public const string Masters = "system:masters";

    public const string Nodes = "system:nodes";

    /// <summary>The further group of a node whose first certificate an administrator requested (ADR 186).</summary>
    internal const string VerifiedNodes = "controlplane:verified-nodes";

    /// <summary>The group of join token holders, who may only join as a node.</summary>
    public const string Joining = "system:bootstrappers";

    public const string Authenticated = "system:authenticated";

    public const string Unauthenticated = "system:unauthenticated";

    /// <summary>A caller without credentials.</summary>
    public static readonly Caller Anonymous = new("system:anonymous", [Unauthenticated]);

    /// <summary>The identity of in-process components: controllers, the scheduler and bootstrap.</summary>
    public static readonly Caller Server = new("system:apiserver", [Masters, Authenticated]);

    /// <summary>Distinguishes this user from an earlier one with the same name. May be empty.</summary>
    public string Uid { get; init; } = "";

    /// <summary>Further attributes from the authenticator, such as the pod that a token is bound to.</summary>
    public ImmutableDictionary<string, ImmutableArray<string>> Extra { get; init; } =
        ImmutableDictionary<string, ImmutableArray<string>>.Empty;

    /// <summary>
    /// The objects whose deletion revokes this identity, or its certificate, for <see cref="Revocations"/>. Empty if it
    /// cannot be revoked. Not a secret.
    /// </summary>
    public string Credential { get; init; } = "";

    /// <summary>When the token or certificate that authenticated this user expires, or null if it does not.</summary>
    public DateTimeOffset? Expires { get; init; }

    public bool IsAnonymous => ReferenceEquals(this, Anonymous);

    /// <summary>Whether the request was authenticated by the certificate of one of the cluster's servers.</summary>
    internal bool IsPeer { get; init; }

    /// <summary>
    /// The ID of the server token that authenticated the request, or null. It is not in <see cref="Extra"/>, which
    /// impersonation and other authenticators can fill.
    /// </summary>
    internal string? ServerTokenId { get; init; }

    /// <summary>Whether someone outside <see cref="Masters"/> is impersonating this user.</summary>
    internal bool IsImpersonatedByUser { get; init; }

    /// <summary>
    /// Tests a group for built-in permissions. <see cref="Masters"/> counts only if the authenticated caller is in it,
    /// because a role can grant impersonation (ADR 85). Role bindings match <see cref="Groups"/> instead.
    /// </summary>
    public bool IsIn(string group) => Groups.Contains(group) && !(IsImpersonatedByUser && group == Masters);

    /// <summary>Returns the caller as Kubernetes' <c>UserInfo</c>.</summary>
    internal JsonObject ToUserInfo()
    {
        var user = new JsonObject { ["username"] = Name };
        if (Uid.Length > 0) user["uid"] = Uid;
        user.SetTexts("groups", Groups);
        foreach (var (key, values) in Extra) user.ObjectOrNew("extra").SetTexts(key, values);
        return user;
    }
}
