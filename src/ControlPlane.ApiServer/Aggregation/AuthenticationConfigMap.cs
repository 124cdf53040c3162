using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.ConfigMaps;
using ControlPlane.Api.Schemas;
using ControlPlane.ApiServer.Authentication;
using ControlPlane.ApiServer.Pipeline;
using ControlPlane.ApiServer.Pki;
using ControlPlane.ApiServer.Storage;
using ControlPlane.ApiServer.Writes;

namespace ControlPlane.ApiServer.Aggregation;

/// <summary>
/// Maintains the ConfigMap from which aggregated API servers, and programs such as kube-scheduler, learn which client
/// certificates to trust. Not thread-safe.
/// </summary>
internal sealed class AuthenticationConfigMap(
    ApiPipeline pipeline, FrontProxyIdentity identity, Func<string> clientAuthorityPem)
{
    private const string ProxyAuthorityKey = "requestheader-client-ca-file";

    private static readonly ResourceKey Key =
        new(ConfigMap.Resource, "kube-system", "extension-apiserver-authentication");

    private (long Revision, string Authorities) _checked;

    /// <summary>Creates or repairs the ConfigMap. Costs one lookup while it is unchanged.</summary>
    public async Task EnsureAsync(CancellationToken cancellationToken)
    {
        var authorities = clientAuthorityPem();
        var request = new WriteRequest(Caller.Server, FieldValidation.Ignore, DryRun: false, []) { IsBootstrap = true };
        if (pipeline.Context.Store.Latest.Find(Key.Resource, Key.Namespace, Key.Name) is not { } record)
        {
            await pipeline.CreateAsync(Key.Resource, Key.Namespace, () => Fill(new()
            {
                ["apiVersion"] = "v1",
                ["kind"] = "ConfigMap",
                ["metadata"] = new JsonObject { ["name"] = Key.Name },
            }), request, cancellationToken);
        }
        else if ((record.Modified.Value, authorities) != _checked)
        {
            var written = await pipeline.ChangeAsync(
                Key, null, request, existing => Fill((JsonObject)existing.DeepClone()), cancellationToken);
            _checked = (written.ResourceVersion, authorities);
        }
    }

    private JsonObject Fill(JsonObject document)
    {
        var data = document.ObjectOrNew("data");
        data["client-ca-file"] = clientAuthorityPem();
        data["requestheader-allowed-names"] = $"[\"{FrontProxyIdentity.ClientName}\"]";
        // Keep another server's copy, or the servers would overwrite each other forever.
        if (!identity.IsAuthority(data.Text(ProxyAuthorityKey))) data[ProxyAuthorityKey] = identity.AuthorityPem;
        data["requestheader-extra-headers-prefix"] = $"[\"{RemoteUserHeaders.ExtraPrefix}\"]";
        data["requestheader-group-headers"] = $"[\"{RemoteUserHeaders.Group}\"]";
        data["requestheader-uid-headers"] = $"[\"{RemoteUserHeaders.Uid}\"]";
        data["requestheader-username-headers"] = $"[\"{RemoteUserHeaders.User}\"]";
        return document;
    }
}
