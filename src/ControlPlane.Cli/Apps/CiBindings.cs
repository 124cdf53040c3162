using System.Text.Json.Nodes;
using ControlPlane.ApiServer.Authentication;
using ControlPlane.Apps.Releases;
using ControlPlane.Cli.Access;
using ControlPlane.Health.Surveys;

namespace ControlPlane.Cli.Apps;

/// <summary>The RoleBindings of an app's CI credentials. They are the list, as no holder can change them.</summary>
internal sealed class CiBindings(AppStore store)
{
    private const string ExpiresAnnotation = CredentialRules.ExpiresAnnotation;
    private const string NamespacesAnnotation = "controlplane.dev/ci-namespaces";

    private static readonly ResourceDescriptor Resource = OwnedAccount.Rbac("RoleBinding");

    /// <summary>Returns the binding of the ServiceAccount that an app's credentials share in 0.4.</summary>
    public ResourceKey SharedKeyOf(string accountNamespace, string @namespace) =>
        new(Resource, @namespace, $"controlplane:ci:{accountNamespace}:{store.Name}");

    /// <summary>Grants <c>edit</c>. If a namespace rejects that, the credential is revoked.</summary>
    public async Task GrantAsync(CiIdentity identity, List<string> namespaces, string expires, CancellationToken stop)
    {
        var binding = new JsonObject
        {
            ["apiVersion"] = Resource.Kind.ApiVersion,
            ["kind"] = Resource.Kind.Kind,
            ["metadata"] = new JsonObject
            {
                ["name"] = NameOf(identity),
                ["labels"] = new JsonObject { [CiIdentity.Label] = store.Name },
                ["annotations"] = new JsonObject
                {
                    [ExpiresAnnotation] = expires,
                    [NamespacesAnnotation] = string.Join(',', namespaces),
                },
            },
            ["roleRef"] = new JsonObject { ["apiGroup"] = Resource.Group, ["kind"] = "ClusterRole", ["name"] = "edit" },
            ["subjects"] = new JsonArray(
                new JsonObject { ["apiGroup"] = Resource.Group, ["kind"] = "User", ["name"] = identity.UserName }),
        };
        foreach (var (index, @namespace) in namespaces.Index())
        {
            try
            {
                await (store with { Namespace = @namespace }).CreateAsync(Resource, binding, stop);
            }
            catch (ApiException)
            {
                await DeleteAsync(identity, namespaces.Take(index), stop);
                throw;
            }
        }
    }

    /// <summary>Returns the credentials that have a role in the app's namespace, including expired ones.</summary>
    public async Task<List<CiGrant>> ListAsync(CancellationToken stop)
    {
        var selector = $"{CiIdentity.Label}={store.Name}";
        var bindings = await store.Client.ListAsync(Resource, new(store.Namespace, selector), stop);
        var grants = new List<CiGrant>();
        foreach (var binding in bindings.Items.Select(one => one.ToDocument()))
        {
            if (CiIdentity.Parse(binding.Items("subjects").FirstOrDefault().Text("name")) is not { } identity) continue;
            var annotations = binding.Object("metadata", "annotations");
            grants.Add(new(identity, annotations.Text(NamespacesAnnotation), annotations.Text(ExpiresAnnotation)));
        }

        return grants;
    }

    /// <exception cref="UserException">There is no such credential.</exception>
    public async Task RevokeAsync(string id, CancellationToken stop)
    {
        var grant = (await ListAsync(stop)).Find(one => one.Identity.Id == id && one.Identity.App == store.Name)
            ?? throw new UserException($"--revoke: {store.Name} has no credential \"{id}\" in {store.Namespace}; "
                + "see `controlplane app credential --list`");

        // This namespace is last, so that the command can be repeated after a failure.
        var others = grant.Namespaces.Split(',').Except(["", store.Namespace]);
        await DeleteAsync(grant.Identity, others.Append(store.Namespace), stop);
    }

    private static string NameOf(CiIdentity identity) =>
        $"controlplane:ci:{identity.Namespace}:{identity.App}:{identity.Id}";

    private async Task DeleteAsync(CiIdentity identity, IEnumerable<string> namespaces, CancellationToken stop)
    {
        await store.Client.DeleteIfExistsAsync(identity.Record, stop);
        foreach (var @namespace in namespaces)
        {
            await store.Client.DeleteIfExistsAsync(new ResourceKey(Resource, @namespace, NameOf(identity)), stop);
        }
    }
}

/// <param name="Namespaces">Separated by commas.</param>
internal sealed record CiGrant(CiIdentity Identity, string Namespaces, string Expires);
