using System.Text;
using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.Ingresses;
using ControlPlane.Api.Kinds.Secrets;
using ControlPlane.Api.Views;

namespace ControlPlane.Controllers.Acme;

/// <summary>
/// A Secret in <c>kube-system</c>, read past the cache. A write fails if another leader has changed it since.
/// </summary>
internal sealed class StateSecret(IResourceClient client, ResourceKey key, ResourceObject? stored)
{
    public Secret? Value => stored?.As<Secret>();

    public static async Task<StateSecret> ReadAsync(
        IResourceClient client, string name, CancellationToken cancellationToken)
    {
        var key = new ResourceKey(Secret.Resource, BuiltInIngress.Namespace, name);
        return new(client, key, await client.FindAsync(key, cancellationToken));
    }

    public static string TextOf(Secret? secret, string name) =>
        Encoding.UTF8.GetString(secret?.Data?.GetValueOrDefault(name) ?? []);

    /// <param name="entries">A null value removes its key. Other keys are kept.</param>
    public async Task WriteAsync(IEnumerable<(string Key, string? Value)> entries, CancellationToken cancellationToken)
    {
        var document = stored?.ToDocument() ?? KindJson.ToDocument(new Secret { Metadata = new() { Name = key.Name } });
        var data = document.ObjectOrNew("data");
        foreach (var (name, value) in entries)
        {
            if (value is null) data.Remove(name);
            else data[name] = JsonValue.Create(Convert.ToBase64String(Encoding.UTF8.GetBytes(value)));
        }

        var json = JsonBytes.Of(document);
        var query = new WriteQuery(AcmeController.ControllerName);
        stored = await (stored is null ? client.CreateAsync(key.Resource, key.Namespace, json, query, cancellationToken)
            : client.UpdateAsync(key, null, json, query, cancellationToken));
    }
}
