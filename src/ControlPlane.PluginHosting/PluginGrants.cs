using System.Security.Cryptography;
using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds;
using ControlPlane.Api.Kinds.Roles;
using ControlPlane.Api.Kinds.Secrets;
using ControlPlane.Api.Kinds.ServiceAccounts;
using ControlPlane.Api.Patches;
using ControlPlane.Plugin;

namespace ControlPlane.PluginHosting;

/// <summary>Writes a plug-in's ServiceAccount, ClusterRoles, bindings and webhook configurations.</summary>
internal static class PluginGrants
{
    private const string Rbac = "rbac.authorization.k8s.io", Admission = "admissionregistration.k8s.io";

    private static readonly WriteQuery Write = new("controlplane-plugin");

    private static readonly ResourceDescriptor Bindings = KindTable.Served.Get(new(Rbac, "v1", "ClusterRoleBinding"));

    private static readonly ResourceDescriptor RoleBindings = KindTable.Served.Get(new(Rbac, "v1", "RoleBinding"));

    private static readonly ResourceDescriptor[] Resources =
    [
        KindTable.Served.Get(new(Admission, "v1", "MutatingWebhookConfiguration")),
        KindTable.Served.Get(new(Admission, "v1", "ValidatingWebhookConfiguration")),
        Bindings, ClusterRole.Resource, ServiceAccount.Resource,
    ];

    /// <summary>Returns the key of one of a plug-in's objects, which all have the same name.</summary>
    public static ResourceKey KeyOf(ResourceDescriptor resource, string plugin) =>
        new(resource, resource.IsNamespaced ? PluginArchive.Namespace : null, $"plugin.{plugin}");

    /// <summary>Creates the objects, or reverts changes to them.</summary>
    public static async Task<ServiceAccount> ApplyAsync(
        IResourceClient client, string plugin, PluginDeclaration declaration, NamespaceRights rights,
        CancellationToken cancellationToken)
    {
        // First, so that writes fail rather than skip validation if the rest cannot be applied.
        await PluginProtocol.RegisterAdmissionAsync(client, plugin, declaration.Document, cancellationToken);
        var account = await ApplyOneAsync(ServiceAccount.Resource, _ => { });
        await ApplyOneAsync(ClusterRole.Resource, role =>
            role["rules"] = new JsonArray([.. declaration.RulesFor(plugin).Select(rule => rule.ToDocument())]));
        await ApplyOneAsync(Bindings, binding => Bind(binding, account.Name, plugin));
        await ApplyNamespaceRightsAsync(client, plugin, rights, cancellationToken);
        await ApplyWriterRolesAsync(client, plugin, declaration, cancellationToken);
        await EnsureKeyAsync(client, plugin, cancellationToken);
        return account.As<ServiceAccount>();

        Task<ResourceObject> ApplyOneAsync(ResourceDescriptor resource, Action<JsonObject> fill) =>
            ApplyObjectAsync(client, KeyOf(resource, plugin), plugin, fill, cancellationToken);
    }

    /// <summary>Deletes the objects. Deleting the account revokes its tokens.</summary>
    public static async Task DeleteAsync(IResourceClient client, string plugin, CancellationToken cancellationToken)
    {
        await ApplyNamespaceRightsAsync(client, plugin, NamespaceRights.None, cancellationToken);
        await ApplyWriterRolesAsync(client, plugin, declaration: null, cancellationToken);
        foreach (var resource in Resources)
        {
            await client.DeleteIfExistsAsync(KeyOf(resource, plugin), cancellationToken);
        }
    }

    /// <summary>Deletes the objects of all plug-ins but the given ones.</summary>
    public static async Task PruneAsync(
        IResourceClient client, IReadOnlySet<string> kept, CancellationToken cancellationToken)
    {
        foreach (var resource in Resources)
        {
            var found = await client.ListAsync(resource, new(LabelSelector: PluginArchive.Label), cancellationToken);
            foreach (var item in found.Items)
            {
                var plugin = item.ToDocument().Text("metadata", "labels", PluginArchive.Label);
                if (kept.Contains(plugin)) continue;
                var isOwn = item.Key == KeyOf(resource, plugin)
                    || PluginDeclaration.WriterRoles.Any(role => item.Key == WriterRoleOf(plugin, role));
                if (isOwn) await client.DeleteIfExistsAsync(item.Key, cancellationToken);
                if (item.Key != NamespacedRoleOf(plugin)) continue;
                await ApplyNamespaceRightsAsync(client, plugin, NamespaceRights.None, cancellationToken);
            }
        }
    }

    private static ResourceKey WriterRoleOf(string plugin, string role) =>
        new(ClusterRole.Resource, null, $"plugin.{plugin}:{role}");

    private static async Task ApplyWriterRolesAsync(
        IResourceClient client, string plugin, PluginDeclaration? declaration, CancellationToken cancellationToken)
    {
        foreach (var role in PluginDeclaration.WriterRoles)
        {
            var key = WriterRoleOf(plugin, role);
            if (declaration?.WritableBy(role) is not [_, ..] kinds)
            {
                if (await client.FindAsync(key, cancellationToken) is null) continue;
                await client.DeleteIfExistsAsync(key, cancellationToken);
                continue;
            }

            var rules = kinds.Select(name => name.Split('.', 2)).Select(parts => new PluginRule(
                parts[^1], parts[0], ["get", "list", "watch", "create", "update", "patch", "delete"], []));
            await ApplyObjectAsync(client, key, plugin, document =>
            {
                document.Metadata().ObjectOrNew("labels")[$"{Rbac}/aggregate-to-{role}"] = "true";
                document["rules"] = new JsonArray([.. rules.Select(rule => rule.ToDocument())]);
            }, cancellationToken);
        }
    }

    // Its RoleBindings have the same name.
    private static ResourceKey NamespacedRoleOf(string plugin) =>
        new(ClusterRole.Resource, null, $"plugin.{plugin}:namespaced");

    private static async Task ApplyNamespaceRightsAsync(
        IResourceClient client, string plugin, NamespaceRights rights, CancellationToken cancellationToken)
    {
        var role = NamespacedRoleOf(plugin);
        if (rights.IsEmpty && await client.FindAsync(role, cancellationToken) is null) return;

        // First, so that a namespace that is no longer named never gets a new rule.
        var selector = $"{PluginArchive.Label}={plugin}";
        var bindings = await client.ListAsync(RoleBindings, new(LabelSelector: selector), cancellationToken);
        foreach (var binding in bindings.Items.Where(one => one.Name == role.Name))
        {
            if (!rights.IsEmpty && rights.Namespaces.Contains(binding.Namespace!)) continue;
            await client.DeleteIfExistsAsync(binding.Key, cancellationToken);
        }

        if (rights.IsEmpty)
        {
            await client.DeleteIfExistsAsync(role, cancellationToken);
            return;
        }

        var rules = new JsonArray([.. rights.Rules.Select(rule => rule.ToDocument())]);
        await ApplyObjectAsync(client, role, plugin, document => document["rules"] = rules, cancellationToken);
        foreach (var @namespace in rights.Namespaces)
        {
            var key = new ResourceKey(RoleBindings, @namespace, role.Name);
            try
            {
                await ApplyObjectAsync(client, key, plugin, one => Bind(one, role.Name, plugin), cancellationToken);
            }
            catch (ApiException rejected) when (rejected.Status.Code is 403 or 404 or 422)
            {
                // A namespace that is missing, terminating or full must not stop the plug-in for the others. Its
                // writes there are rejected with the cause, and the next refresh binds the role.
            }
        }
    }

    private static void Bind(JsonObject binding, string role, string plugin)
    {
        var account = KeyOf(ServiceAccount.Resource, plugin);
        binding["roleRef"] = new JsonObject { ["apiGroup"] = Rbac, ["kind"] = "ClusterRole", ["name"] = role };
        binding["subjects"] = new JsonArray(new JsonObject
        {
            ["kind"] = "ServiceAccount",
            ["namespace"] = account.Namespace,
            ["name"] = account.Name,
        });
    }

    private static Task<ResourceObject> ApplyObjectAsync(
        IResourceClient client, ResourceKey key, string plugin, Action<JsonObject> fill,
        CancellationToken cancellationToken)
    {
        var document = PluginArchive.DocumentOf(key, plugin);
        fill(document);
        return client.PatchAsync(
            key, null, PatchKind.Apply, JsonBytes.Of(document), Write with { Force = true }, cancellationToken);
    }

    // The key is never replaced or deleted, because objects keep the call results that it encrypts.
    private static async Task EnsureKeyAsync(IResourceClient client, string plugin, CancellationToken cancellationToken)
    {
        var body = JsonBytes.Of(new JsonObject
        {
            ["apiVersion"] = "v1",
            ["kind"] = "Secret",
            ["metadata"] = new JsonObject { ["name"] = PluginDeclaration.KeySecretOf(plugin) },
            ["data"] = new JsonObject { ["key"] = Convert.ToBase64String(RandomNumberGenerator.GetBytes(32)) },
        });
        try
        {
            await client.CreateAsync(Secret.Resource, PluginArchive.Namespace, body, Write, cancellationToken);
        }
        catch (ApiException exists) when (exists.IsAlreadyExists)
        {
            return;
        }
    }
}
