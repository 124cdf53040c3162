using System.Text;
using System.Text.Json.Nodes;
using ControlPlane.Api.Control;
using ControlPlane.Api.Kinds.Secrets;
using ControlPlane.Api.Kinds.ServiceAccounts;
using ControlPlane.Client.Informers;
using ControlPlane.Controllers.Runtime;

namespace ControlPlane.Controllers.ServiceAccounts;

/// <summary>Returns <paramref name="current"/> if it is a valid token for these objects, otherwise a new one.</summary>
public delegate Task<string> SecretTokenIssuer(Secret secret, ServiceAccount account, string? current);

/// <summary>
/// Fills Secrets of type <c>kubernetes.io/service-account-token</c>, and deletes them with their ServiceAccount.
/// </summary>
internal sealed class TokenSecretController : KeyedController<ObjectName>
{
    private const string NameAnnotation = "kubernetes.io/service-account.name";
    private const string UidAnnotation = "kubernetes.io/service-account.uid";

    private readonly Informer _secrets;
    private readonly Informer _accounts;
    private readonly SecretTokenIssuer _issue;
    private readonly Func<string>? _caCertificate;

    public TokenSecretController(ControllerContext context, SecretTokenIssuer issue, Func<string>? caCertificate)
        : base(context, "serviceaccount-token-controller", workers: 1)
    {
        _issue = issue;
        _caCertificate = caCertificate;
        _secrets = context.Informers.For(Secret.Resource);
        _accounts = context.Informers.For(ServiceAccount.Resource);
        _secrets.OnChange(change => Enqueue(change.Latest));
        _accounts.OnChange(change =>
        {
            foreach (var secret in _secrets.Cache.InNamespace(change.Latest.Namespace!)) Enqueue(secret);
        });
    }

    public void Resync()
    {
        foreach (var secret in _secrets.Cache.All()) Enqueue(secret);
    }

    protected override ResourceObject? ObjectOf(ObjectName key) => _secrets.Cache.Get(key.Namespace, key.Name);

    protected override Task WhenReadyAsync(CancellationToken cancellationToken) =>
        Task.WhenAll(_secrets.WhenSynced(cancellationToken), _accounts.WhenSynced(cancellationToken));

    protected override async Task<SyncResult> SyncAsync(ObjectName key, CancellationToken cancellationToken)
    {
        if (!_secrets.Cache.TryGet(key, out var stored)
            || stored.As<Secret>() is not { Type: "kubernetes.io/service-account-token" } secret
            || secret.Metadata.Annotations?.GetValueOrDefault(NameAnnotation) is not { Length: > 0 } accountName)
        {
            return SyncResult.Done();
        }

        try
        {
            var uid = secret.Metadata.Annotations.GetValueOrDefault(UidAnnotation, "");
            var account = await FindAccountAsync(key.Namespace, accountName, uid, cancellationToken);
            if (uid.Length > 0 && account?.Uid != uid)
            {
                await Context.Client.DeleteAsync(
                    stored.Key, new(Uid: stored.Uid, ResourceVersion: stored.ResourceVersion), cancellationToken);
            }
            else if (account is not null && await PatchForAsync(secret, account, uid.Length > 0) is { } patch)
            {
                await Context.Client.MergePatchAsync(stored.Key, patch, cancellationToken);
            }
        }
        catch (ApiException outdated) when (outdated.Status.Code is 404 or 409)
        {
            // The informer delivers the change that won.
        }

        return SyncResult.Done();
    }

    // The search spares all other Secrets, which can be large, from being parsed.
    private void Enqueue(ResourceObject secret)
    {
        if (secret.Content.Span.IndexOf("service-account-token"u8) >= 0) Queue.Add(new(secret.Namespace, secret.Name));
    }

    // The cache may lag, so a result that would delete the Secret is confirmed by the server.
    private async Task<ResourceObject?> FindAccountAsync(
        string? @namespace, string name, string uid, CancellationToken cancellationToken)
    {
        var cached = _accounts.Cache.Get(@namespace, name);
        if (uid.Length == 0 || cached?.Uid == uid) return cached;
        return await Context.Client.FindAsync(new(ServiceAccount.Resource, @namespace, name), cancellationToken);
    }

    /// <param name="wasFilled">Whether the Secret has the account's UID, which this controller sets.</param>
    /// <returns>Null if nothing is to change.</returns>
    private async Task<JsonObject?> PatchForAsync(Secret secret, ResourceObject account, bool wasFilled)
    {
        var current = ValueOf("token");

        // A token that a user put there may be for another cluster.
        if (secret.Immutable == true || (current is not null && !wasFilled)) return null;
        var data = new JsonObject();
        Set("token", await _issue(secret, account.As<ServiceAccount>(), current));
        Set("namespace", secret.Metadata.Namespace);
        Set("ca.crt", _caCertificate?.Invoke());
        return data.Count == 0 ? null : new()
        {
            ["metadata"] = new JsonObject
            {
                ["resourceVersion"] = secret.Metadata.ResourceVersion,
                ["annotations"] = new JsonObject { [UidAnnotation] = account.Uid },
            },
            ["data"] = data,
        };

        string? ValueOf(string key) =>
            secret.Data?.GetValueOrDefault(key) is { Length: > 0 } bytes ? Encoding.UTF8.GetString(bytes) : null;

        void Set(string key, string? value)
        {
            if (value is null || value == ValueOf(key)) return;
            data[key] = Convert.ToBase64String(Encoding.UTF8.GetBytes(value));
        }
    }
}
