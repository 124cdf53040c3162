using ControlPlane.Api.Clients;
using ControlPlane.Api.Kinds.Secrets;
using ControlPlane.Cli;
using ControlPlane.PluginHosting;

namespace ControlPlane.Plugins;

/// <summary>Lists a cluster's plug-ins and their states for <c>plugin list</c> and the dashboard.</summary>
internal static class PluginTable
{
    public static readonly string[] Columns = ["Name", "State", "For", "Starts", "Objects", "Errors", "Last error"];

    /// <param name="revision">The revision to read at, or null for the latest.</param>
    public static async Task<List<string[]>> ReadAsync(
        IResourceClient client, long? revision, CancellationToken cancellationToken)
    {
        var heads = new ListQuery(PluginArchive.Namespace, PluginArchive.Label, $"type={PluginArchive.HeadType}");
        var found = await client.ListAsync(Secret.Resource, heads with { AtRevision = revision }, cancellationToken);
        var (rows, now) = (new List<string[]>(), TimeProvider.System.GetUtcNow());
        foreach (var item in found.Items)
        {
            if (PluginArchive.Of(item) is not { } archive) continue;
            var state = PluginState.Of(item) ?? new("Starting", now);
            rows.Add([archive.Name, state.State, Durations.Age(now - state.Since),
                $"{state.Starts}", $"{state.Objects}", $"{state.Errors}", PrintableText.Of(state.LastError)]);
        }

        return rows;
    }
}
