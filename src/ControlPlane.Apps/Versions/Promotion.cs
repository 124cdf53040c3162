using System.Text.Json.Nodes;
using ControlPlane.Apps.Settings;

namespace ControlPlane.Apps.Versions;

/// <summary>Decides which settings travel with the code when an app is promoted. Pure.</summary>
internal static class Promotion
{
    // How large a process is depends on its environment. Everything else is what the code needs.
    private static readonly string[] Sizes = ["cpu", "memory", "replicas"];

    /// <summary>Returns the port of the source's image, unless a user or the scheduler chooses the ports.</summary>
    public static int PortOf(AppVersion source, AppVersion target)
    {
        const string Flag = AppVersion.FlagAnnotationPrefix + "port";
        var isChosen = source.Flags.ContainsKey(Flag) || target.Flags.ContainsKey(Flag);
        return isChosen || source.Port == 0 || target.Port == 0 ? target.Port : source.Port;
    }

    /// <summary>Returns the source's settings, with the sizes of the processes that the target already has.</summary>
    /// <remarks>It merges the documents, so that fields of a later release travel too.</remarks>
    public static AppSettings Merge(AppVersion source, AppVersion target)
    {
        var merged = source.Settings.Document.DeepClone().AsObject();
        foreach (var process in SharedProcesses(source, target))
        {
            var own = target.Settings.Of(process).Document;
            if (own is null && !source.Settings.Of(process).IsDeclared) continue;
            var settings = merged.ObjectOrNew(ProcessSettings.Section).ObjectOrNew(process);
            foreach (var key in Sizes) settings.Restore(key, own ?? []);

            // A promotion only adds: without its volume, the target would seem to have lost the files.
            if (settings["health"] is null) settings.Restore("health", own ?? []);
            foreach (var (name, volume) in own.Object("volumes") ?? [])
            {
                var volumes = settings.ObjectOrNew("volumes");
                if (volumes[name] is JsonObject shared) shared.Restore("size", volume as JsonObject ?? []);
                else volumes[name] = volume?.DeepClone();
            }

            // It has no effect on one replica with a volume, and is invalid there.
            if (settings.Count("volumes") > 0 && !(settings.Number("replicas") > 1)) settings.Remove("drain");
        }

        var promoted = new AppSettings(merged);
        KeepClaims(promoted, target.Settings);
        return promoted;
    }

    /// <summary>Describes each setting of a process that the promoted version does not share with its source.</summary>
    public static IEnumerable<string> Differences(AppVersion source, AppVersion promoted)
    {
        foreach (var process in SharedProcesses(source, promoted))
        {
            var theirs = Flatten(source.Settings.Of(process).Document, $"processes.{process}").ToDictionary();
            var ours = Flatten(promoted.Settings.Of(process).Document, $"processes.{process}").ToDictionary();
            foreach (var field in theirs.Keys.Union(ours.Keys).Order(StringComparer.Ordinal))
            {
                var their = theirs.GetValueOrDefault(field, "not set");
                var our = ours.GetValueOrDefault(field, "not set");
                if (their == our) continue;
                yield return $"{field} is {our} in {promoted.Namespace}, and {their} in {source.Namespace}";
            }
        }
    }

    // Where the data is, and when it is backed up, belong to the environment. A new process must agree with them.
    private static void KeepClaims(AppSettings promoted, AppSettings target)
    {
        foreach (var volume in promoted.Volumes)
        {
            var own = target.Volumes.Where(one => one.Name == volume.Name).Select(one => one.Document).ToList();
            if (own.Count == 0 || volume.Document is not JsonObject entry) continue;
            entry.Restore("claim", own[0] as JsonObject ?? []);
            entry.Restore("backup", own.Find(one => one.At("backup") is not null) as JsonObject ?? []);
            if (entry.Has("claim")) entry.Remove("size");
        }
    }

    private static IEnumerable<string> SharedProcesses(AppVersion source, AppVersion target) =>
        source.Processes.Keys.Intersect(target.Processes.Keys).Union([ProcessSettings.Run]);

    private static IEnumerable<(string Field, string Value)> Flatten(JsonNode? node, string field) => node switch
    {
        null => [],
        JsonObject map => map.SelectMany(pair => Flatten(pair.Value, $"{field}.{pair.Key}")),
        _ => [(field, node.ToString())],
    };
}
