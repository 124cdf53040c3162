using System.Text;
using System.Text.Json.Nodes;
using ControlPlane.Client.Configuration;
using ControlPlane.Client.Http;
using ControlPlane.Client.Yaml;
using ControlPlane.Harness;

namespace ControlPlane.Conformance;

/// <summary>Reads and writes objects by path, without starting a process for each request.</summary>
internal sealed class JsonCluster(string kubeconfig) : IDisposable
{
    private readonly ApiConnection _connection = new(KubeConfig.Load(kubeconfig).Resolve(null));

    public Task<JsonObject> CreateAsync(string path, string yaml) =>
        SendAsync(HttpMethod.Post, path, yaml, "application/json");

    public Task<JsonObject> PatchAsync(string path, string yaml) =>
        SendAsync(HttpMethod.Patch, path, yaml, "application/merge-patch+json");

    public Task DeleteAsync(string path) => _connection.FetchAsync(HttpMethod.Delete, path);

    public async Task<string> ReadTextAsync(string path) =>
        Encoding.UTF8.GetString(await _connection.FetchAsync(HttpMethod.Get, path));

    /// <summary>Returns null if the object does not exist.</summary>
    public async Task<JsonObject?> FindAsync(string path)
    {
        try
        {
            return JsonNode.Parse(await _connection.FetchAsync(HttpMethod.Get, path))!.AsObject();
        }
        catch (ApiException absent) when (absent.Status.Code == 404)
        {
            return null;
        }
    }

    /// <summary>Waits until an object, or null for its absence, satisfies a condition.</summary>
    public Task<JsonObject?> UntilAsync(string path, Func<JsonObject?, bool> wanted) =>
        Eventually.BecomesAsync(() => FindAsync(path), wanted);

    /// <summary>Returns the message with which the server rejects a request, or null if it succeeds.</summary>
    public static async Task<string?> RejectionOfAsync(Task request)
    {
        try
        {
            await request;
            return null;
        }
        catch (ApiException rejection)
        {
            return rejection.Message;
        }
    }

    public void Dispose() => _connection.Dispose();

    private async Task<JsonObject> SendAsync(HttpMethod method, string path, string yaml, string type)
    {
        var json = Encoding.UTF8.GetBytes(YamlDocuments.Read(yaml, path)[0].Root!.ToJsonString());
        return JsonNode.Parse(await _connection.FetchAsync(method, path, json, type))!.AsObject();
    }
}
