using System.Security.Cryptography;
using System.Text.Json.Nodes;
using ControlPlane.Api.Clients;
using ControlPlane.Api.Documents;
using ControlPlane.Api.Errors;
using ControlPlane.Api.Kinds;
using ControlPlane.Api.Kinds.Roles;
using ControlPlane.Api.Kinds.Secrets;
using ControlPlane.Api.Kinds.ServiceAccounts;
using ControlPlane.Api.Patches;
using ControlPlane.Api.Resources;
using ControlPlane.Client;
using ControlPlane.Plugin;

namespace ControlPlane.PluginHosting;

/// <summary>Writes a plug-in's ServiceAccount, ClusterRole, binding and webhook configurations.</summary>
internal static class PluginGrants
{
    private const string Rbac = "rbac.authorization.k8s.io", Admission = "admissionregistration.k8s.io";

    private static readonly WriteQuery Write = new("controlplane-plugin");

    private static readonly ResourceDescriptor Bindings = KindTable.Served.Get(new(Rbac, "v1", "ClusterRoleBinding"));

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
        IResourceClient client, string plugin, PluginDeclaration declaration, CancellationToken cancellationToken)
    {
        // First, so that writes fail rather than skip validation if the rest cannot be applied.
        await PluginProtocol.RegisterAdmissionAsync(client, plugin, declaration.Document, cancellationToken);
        var account = await ApplyOneAsync(ServiceAccount.Resource, _ => { });
        await ApplyOneAsync(ClusterRole.Resource, role =>
            role["rules"] = new JsonArray([.. declaration.RulesFor(plugin).Select(rule => rule.ToDocument())]));
        await ApplyOneAsync(Bindings, binding =>
        {
            binding["roleRef"] =
                new JsonObject { ["apiGroup"] = Rbac, ["kind"] = "ClusterRole", ["name"] = account.Name };
            binding["subjects"] = new JsonArray(new JsonObject
            {
                ["kind"] = "ServiceAccount",
                ["namespace"] = account.Namespace,
                ["name"] = account.Name,
            });
        });
        await EnsureKeyAsync(client, plugin, cancellationToken);
        return account.As<ServiceAccount>();

        Task<ResourceObject> ApplyOneAsync(ResourceDescriptor resource, Action<JsonObject> fill)
        {
            var key = KeyOf(resource, plugin);
            var document = PluginArchive.DocumentOf(key, plugin);
            fill(document);
            return client.PatchAsync(key, null, PatchKind.Apply, JsonBytes.Of(document),
                Write with { Force = true }, cancellationToken);
        }
    }

    /// <summary>Deletes the objects. Deleting the account revokes its tokens.</summary>
    public static async Task DeleteAsync(IResourceClient client, string plugin, CancellationToken cancellationToken)
    {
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
                if (kept.Contains(plugin) || item.Key != KeyOf(resource, plugin)) continue;
                await client.DeleteIfExistsAsync(item.Key, cancellationToken);
            }
        }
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
