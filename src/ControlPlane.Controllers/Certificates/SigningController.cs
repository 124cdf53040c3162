using System.Text;
using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds;
using ControlPlane.Api.Quantities;
using ControlPlane.Client.Informers;
using ControlPlane.Controllers.Runtime;

namespace ControlPlane.Controllers.Certificates;

/// <summary>Signs a PKCS #10 request and returns the certificate, both in PEM.</summary>
/// <exception cref="FormatException">The signer rejects the request. The message gives the reason.</exception>
public delegate string CertificateSigner(string request, IReadOnlyList<string> usages, TimeSpan? lifetime);

/// <summary>
/// Signs approved CertificateSigningRequests for <c>kubernetes.io/kube-apiserver-client</c>, and deletes old requests
/// for any signer.
/// </summary>
internal sealed class SigningController : KeyedController<string>
{
    private const string SignerName = "kubernetes.io/kube-apiserver-client";

    // The same retention as in Kubernetes.
    private static readonly TimeSpan FinishedRetention = TimeSpan.FromHours(1);
    private static readonly TimeSpan PendingRetention = TimeSpan.FromHours(24);

    private static readonly ResourceDescriptor Resource =
        KindTable.Served.All.First(resource => resource.Plural == "certificatesigningrequests");

    private readonly Informer _requests;
    private readonly CertificateSigner _sign;

    public SigningController(ControllerContext context, CertificateSigner sign)
        : base(context, "certificatesigningrequest-signing-controller", workers: 1)
    {
        _sign = sign;
        _requests = context.Informers.For(Resource);
        _requests.OnChange(change => Queue.Add(change.Latest.Name));
    }

    protected override ResourceObject? ObjectOf(string key) => _requests.Cache.Get(null, key);

    protected override Task WhenReadyAsync(CancellationToken cancellationToken) =>
        _requests.WhenSynced(cancellationToken);

    protected override async Task<SyncResult> SyncAsync(string key, CancellationToken cancellationToken)
    {
        if (_requests.Cache.Get(null, key) is not { } stored) return SyncResult.Done();
        var request = stored.ToDocument();
        var isFinished = request.Text("status", "certificate").Length > 0
            || ConditionOf(request, "Denied") is not null || ConditionOf(request, "Failed") is not null;
        try
        {
            if (!isFinished && ConditionOf(request, "Approved") is not null
                && request.Text("spec", "signerName") == SignerName)
            {
                Sign(request);
                await Context.Client.UpdateAsync(stored.Key, "status", JsonBytes.Of(request),
                    WriteQuery.Default, cancellationToken);
                return SyncResult.Done();
            }

            var remaining = LastChangeOf(request) - Context.Time.GetUtcNow()
                + (isFinished ? FinishedRetention : PendingRetention);

            // A client can write any time into a condition.
            if (remaining > PendingRetention) remaining = PendingRetention;
            if (remaining > TimeSpan.Zero) return SyncResult.Done(remaining);
            await Context.Client.DeleteAsync(
                stored.Key, new(Uid: stored.Uid, ResourceVersion: stored.ResourceVersion), cancellationToken);
        }
        catch (ApiException outdated) when (outdated.Status.Code is 404 or 409)
        {
            // The informer delivers the change that won.
        }

        return SyncResult.Done();
    }

    private void Sign(JsonObject request)
    {
        try
        {
            var certificate = _sign(
                Encoding.UTF8.GetString(Convert.FromBase64String(request.Text("spec", "request"))),
                request.Texts("spec", "usages"),
                request.Number("spec", "expirationSeconds") is { } seconds ? Saturating.Seconds(seconds) : null);
            request.ObjectOrNew("status")["certificate"] =
                Convert.ToBase64String(Encoding.UTF8.GetBytes(certificate + "\n"));
        }
        catch (FormatException rejection)
        {
            request.SetCondition(new()
            {
                ["type"] = "Failed",
                ["status"] = "True",
                ["reason"] = "SignerValidationFailure",
                ["message"] = rejection.Message,
            });
        }
    }

    private static JsonObject? ConditionOf(JsonObject request, string type) =>
        request.Items("status", "conditions").FirstOrDefault(condition => condition.Text("type") == type);

    private static DateTimeOffset LastChangeOf(JsonObject request) => request.Items("status", "conditions")
        .Select(condition => condition["lastUpdateTime"]).Append(request.At("metadata", "creationTimestamp"))
        .Max(value => value.TryGetTime(out var time) ? time : default);
}
