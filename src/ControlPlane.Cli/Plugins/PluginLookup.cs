using System.CommandLine;
using ControlPlane.Cli.Runtime;
using ControlPlane.PluginHosting;

namespace ControlPlane.Cli.Plugins;

/// <summary>Finds the plug-in that a command names.</summary>
internal static class PluginLookup
{
    public static Argument<string> NameArgument() =>
        new("name") { Description = "Name of the plug-in", HelpName = "NAME" };

    /// <exception cref="UserException">There is no such plug-in.</exception>
    public static async Task<(PluginArchive Archive, PluginState? State)> GetAsync(
        Cluster cluster, string name, CancellationToken cancellationToken) =>
        await PluginArchive.FindHeadAsync(cluster.Client, PluginTemplate.ValidateName(name), cancellationToken)
            is { } head && PluginArchive.Of(head) is { } archive
            ? (archive, PluginState.Of(head))
            : throw NotFound(name);

    /// <summary>Returns null if there is no such plug-in.</summary>
    public static async Task<PluginArchive?> FindAsync(
        Cluster cluster, string name, CancellationToken cancellationToken) =>
        await PluginArchive.FindHeadAsync(cluster.Client, name, cancellationToken) is { } head
            ? PluginArchive.Of(head) : null;

    public static UserException NotFound(string name) =>
        new($"there is no plug-in \"{name}\"; see: controlplane plugin list");
}
