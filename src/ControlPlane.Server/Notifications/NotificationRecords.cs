using System.Security.Cryptography;
using System.Text;
using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.ConfigMaps;
using ControlPlane.Api.Kinds.Secrets;
using ControlPlane.Api.Patches;

namespace ControlPlane.Server.Notifications;

/// <summary>Where notifications go. It is stored in a Secret, because a webhook's URL is its credential.</summary>
/// <param name="Name">Tells this cluster's messages from those of others. May be empty.</param>
/// <param name="Id">Changes whenever an administrator sets the webhook, even to the same URL.</param>
internal sealed record NotificationTarget(Uri Url, string Name, string Id)
{
    public const string UrlKey = "url";
    public const string NameKey = "name";
    public const string NonceKey = "nonce";
    public const string DashboardKey = "dashboardUrl";
    public const string HeartbeatKey = "heartbeatUrl";

    public static ResourceKey Key { get; } = new(Secret.Resource, "kube-system", "controlplane-notifications");

    /// <summary>Where users open the dashboard, or null for messages without links.</summary>
    public Uri? Dashboard { get; init; }

    /// <summary>The URL of an outside monitor that expects regular requests, or null.</summary>
    public Uri? Heartbeat { get; init; }

    /// <summary>Returns null unless the text is an HTTP or HTTPS URL.</summary>
    public static Uri? ParseUrl(string text) =>
        Uri.TryCreate(text, UriKind.Absolute, out var url) && url.Scheme is "http" or "https" ? url : null;

    /// <summary>Returns null if there is no Secret, or it has no valid URL.</summary>
    public static NotificationTarget? Of(Secret? secret)
    {
        if (ParseUrl(Read(UrlKey).Trim()) is not { } url) return null;
        var hash = SHA256.HashData(Encoding.UTF8.GetBytes($"{Read(NonceKey)} {url}"));
        return new(url, Read(NameKey), Convert.ToHexStringLower(hash.AsSpan(0, 8)))
        {
            Dashboard = ParseUrl(Read(DashboardKey)),
            Heartbeat = ParseUrl(Read(HeartbeatKey)),
        };

        string Read(string key) => Encoding.UTF8.GetString(secret?.Data?.GetValueOrDefault(key) ?? []);
    }
}

/// <summary>What the leader has posted. It is stored, so that the next leader repeats nothing.</summary>
internal static class NotificationStatus
{
    /// <summary>The <see cref="NotificationTarget.Id"/> to which the other keys apply.</summary>
    public const string TargetKey = "target";

    /// <summary>The time of the last accepted message. Empty until the first one.</summary>
    public const string PostedKey = "lastPostTime";

    public const string ErrorKey = "lastError";

    /// <summary>The error of the last heartbeat, or <see cref="HeartbeatAccepted"/>. Empty if none was sent.</summary>
    public const string HeartbeatKey = "heartbeat";

    public const string HeartbeatAccepted = "accepted";

    /// <summary>The announced problems that have not ended, one on each line.</summary>
    public const string OpenKey = "open";

    /// <summary>The time of the last reminder, or since which problems are open. Empty if none is.</summary>
    public const string RemindedKey = "lastReminderTime";

    /// <summary>The silences, one on each line. Administrators write them, and they apply to any target.</summary>
    public const string SilencesKey = "silences";

    // Releases 0.5 to 0.7 stored some open problems apart, with their own target. The next write removes both keys.
    private const string OtherOpenKey = "otherOpen", OtherTargetKey = "otherTarget";

    public static ResourceKey Key { get; } = new(ConfigMap.Resource, "kube-system", "controlplane-notifications");

    /// <summary>Returns the problems that were announced to the status's target, and have not ended.</summary>
    public static List<Announcement> OpenIn(IReadOnlyDictionary<string, string>? status)
    {
        if (status is null) return [];
        var isCurrent = status.GetValueOrDefault(OtherTargetKey) == status.GetValueOrDefault(TargetKey);
        var shared = Announcement.ParseLines(status.GetValueOrDefault(OpenKey));
        var others = Announcement.ParseLines(status.GetValueOrDefault(OtherOpenKey));
        return [.. shared.Concat(isCurrent ? others : []).DistinctBy(one => one.Id)];
    }

    /// <summary>Sets some keys, and leaves those of other field managers alone.</summary>
    /// <param name="resourceVersion">A precondition, or null.</param>
    public static Task<ResourceObject> ApplyAsync(
        IResourceClient client, string manager, JsonObject data, string? resourceVersion, CancellationToken stop)
    {
        var metadata = new JsonObject { ["name"] = Key.Name };
        if (resourceVersion is not null) metadata["resourceVersion"] = resourceVersion;
        var document = new JsonObject
        {
            ["apiVersion"] = "v1",
            ["kind"] = "ConfigMap",
            ["metadata"] = metadata,
            ["data"] = data,
        };
        var query = new WriteQuery(manager) { Force = true };
        return client.PatchAsync(Key, null, PatchKind.Apply, JsonBytes.Of(document), query, stop);
    }
}
