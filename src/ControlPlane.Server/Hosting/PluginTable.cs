using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.Secrets;
using ControlPlane.Api.Rules;
using ControlPlane.PluginHosting;

namespace ControlPlane.Server.Hosting;

/// <summary>Lists a cluster's plug-ins and their states for <c>plugin list</c> and the dashboard.</summary>
internal static class PluginTable
{
    public static readonly string[] Columns = ["Name", "State", "For", "Starts", "Objects", "Errors", "Last error"];

    /// <param name="revision">The revision to read at, or null for the latest.</param>
    public static async Task<List<string[]>> ReadAsync(
        IResourceClient client, long? revision, CancellationToken cancellationToken)
    {
        var now = TimeProvider.System.GetUtcNow();
        return [.. from plugin in await ListAsync(client, revision, cancellationToken)
            let state = plugin.State
            select new[]
            {
                plugin.Archive.Name, state.State, Durations.Age(now - state.Since),
                $"{state.Starts}", $"{state.Objects}", $"{state.Errors}", PrintableText.Escape(state.LastError),
            }];
    }

    public static async Task<JsonObject> ReadJsonAsync(IResourceClient client, CancellationToken cancellationToken)
    {
        JsonNode[] plugins = [.. (await ListAsync(client, null, cancellationToken)).Select(plugin => new JsonObject
        {
            ["name"] = plugin.Archive.Name,
            ["revision"] = plugin.Archive.Current.Number,
            ["state"] = plugin.State.State,
            ["since"] = Timestamps.Format(plugin.State.Since),
            ["starts"] = plugin.State.Starts,
            ["objects"] = plugin.State.Objects,
            ["errors"] = plugin.State.Errors,
            ["lastError"] = plugin.State.LastError,
        })];
        return new() { ["plugins"] = new JsonArray(plugins) };
    }

    private static async Task<IEnumerable<(PluginArchive Archive, PluginState State)>> ListAsync(
        IResourceClient client, long? revision, CancellationToken cancellationToken)
    {
        var heads = new ListQuery(PluginArchive.Namespace, PluginArchive.Label, $"type={PluginArchive.HeadType}");
        var found = await client.ListAsync(Secret.Resource, heads with { AtRevision = revision }, cancellationToken);
        return from item in found.Items
               let archive = PluginArchive.Of(item)
               where archive is not null
               select (archive, PluginState.Of(item) ?? new("Starting", TimeProvider.System.GetUtcNow()));
    }
}
