using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.ConfigMaps;
using ControlPlane.Api.Kinds.ServiceAccounts;

namespace ControlPlane.ApiServer.Authentication;

/// <summary>The user behind one credential of <c>controlplane app credential</c> (ADR 215).</summary>
/// <param name="Namespace">Where its record is stored.</param>
/// <param name="Id">Random, and chosen by the server, so that nobody gets a second token for this user.</param>
public sealed record CiIdentity(string Namespace, string App, string Id)
{
    public const string TokensPath = "/controlplane/v1/ci-tokens";

    /// <summary>The label of its objects. The value is the app's name.</summary>
    public const string Label = "controlplane.dev/ci-credential";

    internal const string Issuer = "controlplane.dev/ci";

    // `user add` rejects names with a colon.
    private const string UserPrefix = "system:ci:";

    public string UserName => $"{UserPrefix}{Namespace}:{App}:{Id}";

    /// <summary>Deleting it revokes this credential.</summary>
    public ResourceKey Record => new(ConfigMap.Resource, Namespace, $"{App}-ci-{Id}");

    /// <summary>Deleting it revokes all credentials of an app.</summary>
    public static ResourceKey AccountOf(string @namespace, string app) =>
        new(ServiceAccount.Resource, @namespace, $"{app}-ci");

    /// <returns>Null for the name of any other user.</returns>
    public static CiIdentity? Parse(string user) =>
        user.Split(':') is ["system", "ci", var @namespace, var app, var id] ? new(@namespace, app, id) : null;

    internal static bool Matches(Caller caller) => caller.Name.StartsWith(UserPrefix, StringComparison.Ordinal);

    /// <summary>Reads the result of <see cref="Claims"/>.</summary>
    internal static (Caller, Credential) Read(JsonObject claims)
    {
        var identity = Parse(claims.Text("sub"))!;
        var record = new BoundObject(identity.Record, claims.Text("uid"));
        var account = new BoundObject(AccountOf(identity.Namespace, identity.App), claims.Text("account"));
        var caller = new Caller(identity.UserName, [Caller.Authenticated]) { Uid = record.Uid };
        return (caller, new Credential([record, account]));
    }

    internal JsonObject Claims(string recordUid, string accountUid) =>
        new() { ["iss"] = Issuer, ["sub"] = UserName, ["uid"] = recordUid, ["account"] = accountUid };
}
