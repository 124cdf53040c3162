using System.Security.Cryptography;
using System.Text;
using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.ConfigMaps;

namespace ControlPlane.Cli.Jobs;

/// <summary>
/// A ConfigMap that finds the parts of a namespace's recent job images by their inputs. It is only a cache: the Jobs
/// keep the images in the registry, and a digest without an <c>@</c> does not.
/// </summary>
internal sealed class ImageIndex(IResourceClient client, string @namespace)
{
    private const int EntriesMax = 500;

    private readonly ResourceKey _key = new(ConfigMap.Resource, @namespace, $"{JobImage.BuildName}.images");
    private readonly Dictionary<string, string> _added = [];

    // A value is a Unix time, a space, and the content.
    private JsonObject? _stored;

    public IEnumerable<(string Key, string Value)> Entries => (_stored ?? [])
        .Select(entry => (entry.Key, entry.Value.Text().Split(' ', 2)[^1]));

    public static string KeyOf(string kind, string inputs) =>
        $"{kind}.{Convert.ToHexStringLower(SHA256.HashData(Encoding.UTF8.GetBytes(inputs)))}";

    public string? Find(string key) => _stored.TextOrNull(key)?.Split(' ', 2)[^1];

    public void Add(string key, string value) => _added[key] = value;

    public async Task LoadAsync(CancellationToken stop)
    {
        var map = await new JobStore(client, @namespace).FindVisibleAsync(_key, stop);
        _stored = map is null ? null : map.Object("data") ?? [];
    }

    /// <returns>Why nothing was saved, or null.</returns>
    public async Task<string?> SaveAsync(CancellationToken stop)
    {
        if (_added.Count == 0) return null;
        var data = new JsonObject();
        var newestFirst = (_stored ?? []).OrderByDescending(entry => entry.Value.Text(), StringComparer.Ordinal);
        foreach (var (key, _) in newestFirst.Skip(EntriesMax)) data[key] = null;
        var now = TimeProvider.System.GetUtcNow().ToUnixTimeSeconds();
        foreach (var (key, value) in _added) data[key] = $"{now} {value}";
        try
        {
            if (_stored is null) await CreateAsync(stop);
            await client.MergePatchAsync(_key, new JsonObject { ["data"] = data }, stop);
            return null;
        }
        catch (ApiException denied) when (denied.Status.Code is 403 or 404)
        {
            return denied.Message;
        }
    }

    private async Task CreateAsync(CancellationToken stop)
    {
        var map = new JsonObject { ["apiVersion"] = "v1", ["kind"] = "ConfigMap" };
        map.Metadata()["name"] = _key.Name;
        try
        {
            await client.CreateAsync<ConfigMap>(@namespace, map, stop);
        }
        catch (ApiException race) when (race.Status.Code == 409)
        {
            // A concurrent run has created it.
        }
    }
}
