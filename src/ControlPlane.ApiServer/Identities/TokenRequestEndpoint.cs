using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.Csi;
using ControlPlane.Api.Kinds.Ingresses;
using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Kinds.Secrets;
using ControlPlane.ApiServer.Authentication;
using ControlPlane.ApiServer.Context;
using ControlPlane.ApiServer.Http;
using ControlPlane.ApiServer.Storage;
using ControlPlane.Store.States;
using Microsoft.AspNetCore.Http;

namespace ControlPlane.ApiServer.Identities;

/// <summary>Serves <c>serviceaccounts/token</c>, which issues a bound token. Nothing is stored.</summary>
internal sealed class TokenRequestEndpoint(PipelineContext context, TokenIssuer issuer, VirtualObjects objects)
{
    private const long LifetimeSecondsDefault = 3600, LifetimeSecondsMin = 600, LifetimeSecondsMax = 1L << 32;

    // A longer token would not fit into the request headers.
    private const int AudienceCharactersMax = 2048;

    private static readonly GroupVersionKind Kind = new("authentication.k8s.io", "v1", "TokenRequest");

    public Task ServeAsync(HttpContext http, RequestTarget target, string verb, Caller caller) =>
        objects.CreateAsync(http, target.Resource, Kind, request => IssueAsync(
            request, target.Key, caller, http.Request.DryRun("CreateOptions"), http.RequestAborted));

    private async Task IssueAsync(
        JsonObject request, ResourceKey accountKey, Caller caller, bool isDryRun, CancellationToken cancellationToken)
    {
        var spec = request.ObjectOrNew("spec");
        spec.Default("expirationSeconds", LifetimeSecondsDefault);
        if (spec.Count("audiences") == 0) spec.SetTexts("audiences", [ServiceAccountTokens.Issuer]);
        Validate(request, accountKey);
        var view = await context.Store.ReadAsync(cancellationToken);
        if (NodeScope.Of(caller) is { } node)
        {
            RequirePodOfNode(view, node, accountKey, spec);
            if (!caller.IsIn(Caller.VerifiedNodes)) RejectProxyOfServer(view, node, accountKey);
        }

        var account = new BoundObject(accountKey, MetadataReader.Uid(context.Require(view, accountKey).Value.Span));
        if (request.Text("metadata", "uid") is { Length: > 0 } uid && uid != account.Uid)
        {
            throw UidConflict(accountKey, uid);
        }

        var bound = spec.Object("boundObjectRef") is { } reference ? Resolve(view, accountKey, reference) : [];
        var (token, expires) = issuer.IssueForAccount(
            account, bound, spec.Texts("audiences"), spec.Number("expirationSeconds")!.Value);
        request["metadata"] = new JsonObject
        {
            ["name"] = accountKey.Name,
            ["namespace"] = accountKey.Namespace,
            ["uid"] = account.Uid,
            ["creationTimestamp"] = Timestamps.Format(context.Now),
        };
        request["status"] = new JsonObject
        {
            ["token"] = isDryRun ? "" : token,
            ["expirationTimestamp"] = Timestamps.Format(expires),
        };
    }

    private static void Validate(JsonObject request, ResourceKey account)
    {
        var errors = new FieldErrors();
        foreach (var (field, expected) in new[] { ("name", account.Name), ("namespace", account.Namespace) })
        {
            if (request.Text("metadata", field) is not { Length: > 0 } given || given == expected) continue;
            errors.Invalid(
                $"metadata.{field}", Fields.Show(given), $"must match the service account {field} if specified");
        }

        var seconds = request.Number("spec", "expirationSeconds");
        if (seconds is not (>= LifetimeSecondsMin and <= LifetimeSecondsMax))
        {
            errors.Invalid("spec.expirationSeconds", $"{seconds}", seconds > LifetimeSecondsMax
                ? "may not specify a duration larger than 2^32 seconds"
                : "may not specify a duration less than 10 minutes");
        }

        if (request.Texts("spec", "audiences").Sum(audience => audience.Length + 1L) > AudienceCharactersMax)
        {
            errors.TooLong("spec.audiences", AudienceCharactersMax);
        }

        if (errors.Any) throw ApiErrors.Invalid(Kind, "", errors);
    }

    private List<BoundObject> Resolve(StoreView view, ResourceKey account, JsonObject reference)
    {
        var apiVersion = reference.Text("apiVersion");
        var kind = reference.Text("kind");
        var resource = (apiVersion is "" or "v1" ? kind : "") switch
        {
            "Pod" => Pod.Resource,
            "Secret" => Secret.Resource,
            "Node" => Node.Resource,
            _ => throw ApiErrors.BadRequest(
                $"cannot bind token to object of type {apiVersion}, Kind={kind}; use Pod, Secret or Node"),
        };
        var key = new ResourceKey(resource, resource.IsNamespaced ? account.Namespace : null, reference.Text("name"));
        var found = StoredObjects.ToDocument(context.Require(view, key));
        List<BoundObject> bound = [new(key, found.Text("metadata", "uid"))];
        if (reference.Text("uid") is { Length: > 0 } uid && uid != bound[0].Uid) throw UidConflict(key, uid);
        if (kind != "Pod") return bound;
        if (found.Text("spec", "serviceAccountName") != account.Name)
        {
            throw ApiErrors.BadRequest(
                $"cannot bind token for serviceaccount \"{account.Name}\" to pod running with different"
                + " serviceaccount name.");
        }

        if (found.Text("spec", "nodeName") is not { Length: > 0 } nodeName) return bound;
        var node = new ResourceKey(Node.Resource, null, nodeName);
        return [.. bound, new(node, context.Find(view, node) is { } one ? MetadataReader.Uid(one.Value.Span) : "")];
    }

    // A join token yields a certificate for any unused name, also for one that a server's host takes later.
    private void RejectProxyOfServer(StoreView view, NodeScope scope, ResourceKey account)
    {
        if (account is not { Namespace: BuiltInIngress.Namespace, Name: BuiltInIngress.Name }) return;
        if (context.Find(view, new(Node.Resource, null, scope.Pattern)) is not { } node) return;
        if (MetadataReader.Labels(node.Value.Span)?.ContainsKey(Node.ServerLabel) != true) return;
        throw ApiErrors.Forbidden(account.Resource, account.Name, $"node {scope} is on a server's host, and this "
            + "certificate is from a join token. On that host, delete the agent's kubeconfig and run "
            + "`controlplane setup`");
    }

    // An agent gets only the tokens that the pods on its node mount, or that their CSI drivers request.
    private void RequirePodOfNode(StoreView view, NodeScope node, ResourceKey account, JsonObject spec)
    {
        var reference = spec.Object("boundObjectRef");
        if (reference.Text("kind") != "Pod" || reference.Text("name").Length == 0 || reference.Text("uid").Length == 0)
        {
            throw Forbidden("an agent may only request tokens that are bound to a pod by name and UID");
        }

        // Simulated nodes run nothing, and any holder of a join token may take them over.
        if (node.IsNumbered) throw Forbidden("simulated nodes get no tokens");
        var name = reference.Text("name");
        var document = context.Find(view, new(Pod.Resource, account.Namespace, name)) is { } record
            ? StoredObjects.ToDocument(record) : null;
        var pod = document.Object("spec");
        if (!node.Covers(pod.Text("nodeName")) || pod.Text("serviceAccountName") != account.Name)
        {
            throw Forbidden($"no pod \"{name}\" on {node}, the node of this agent, uses it");
        }

        var projections = pod.Items("volumes").SelectMany(volume => volume.Items("projected", "sources"))
            .Select(source => source.Object("serviceAccountToken")).OfType<JsonObject>()
            .Select(token => (Audience: token.Text("audience"), Seconds: token.Number("expirationSeconds") ?? 0))
            .ToList();
        projections.AddRange(StoredPods.CsiVolumesOf(view, document).Select(source => source.Driver)
            .Concat(pod.Items("volumes").Select(volume => volume.TextOrNull("csi", "driver")).OfType<string>())
            .Select(driver => context.Find(view, new(CsiKinds.Drivers, null, driver))).OfType<Store.Record>()
            .SelectMany(driver => StoredObjects.ToDocument(driver).Items("spec", "tokenRequests"))
            .Select(token => (token.Text("audience"), token.Number("expirationSeconds") ?? LifetimeSecondsDefault)));
        if (pod.Flag("automountServiceAccountToken")
            ?? StoredObjects.ToDocument(context.Require(view, account)).Flag("automountServiceAccountToken") ?? true)
        {
            projections.Add(("", 2 * LifetimeSecondsDefault));
        }

        foreach (var audience in spec.Texts("audiences"))
        {
            if (projections.Exists(projection => spec.Number("expirationSeconds") <= projection.Seconds
                && audience == (projection.Audience.Length > 0 ? projection.Audience : ServiceAccountTokens.Issuer)))
            {
                continue;
            }

            throw Forbidden($"pod \"{name}\" mounts no token with the audience \"{audience}\" and this lifetime");
        }

        ApiException Forbidden(string detail) => ApiErrors.Forbidden(account.Resource, account.Name, detail);
    }

    private static ApiException UidConflict(ResourceKey key, string uid) => ApiErrors.PreconditionFailed(
        key.Resource.Kind, key.Name, $"the UID in the bound object reference ({uid}) does not match the UID in record."
            + " The object might have been deleted and then recreated");
}
