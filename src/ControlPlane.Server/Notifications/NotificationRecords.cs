using System.Security.Cryptography;
using System.Text;
using ControlPlane.Api.Kinds.ConfigMaps;
using ControlPlane.Api.Kinds.Secrets;
using ControlPlane.Api.Resources;

namespace ControlPlane.Server.Notifications;

/// <summary>Where notifications go. It is stored in a Secret, because a webhook's URL is its credential.</summary>
/// <param name="Name">Tells this cluster's messages from those of others. May be empty.</param>
/// <param name="Id">Changes whenever an administrator sets the webhook, even to the same URL.</param>
internal sealed record NotificationTarget(Uri Url, string Name, string Id)
{
    public const string UrlKey = "url";
    public const string NameKey = "name";
    public const string NonceKey = "nonce";

    public static ResourceKey Key { get; } = new(Secret.Resource, "kube-system", "controlplane-notifications");

    /// <summary>Returns null unless the text is an HTTP or HTTPS URL.</summary>
    public static Uri? ParseUrl(string text) =>
        Uri.TryCreate(text, UriKind.Absolute, out var url) && url.Scheme is "http" or "https" ? url : null;

    /// <summary>Returns null if there is no Secret, or it has no valid URL.</summary>
    public static NotificationTarget? Of(Secret? secret)
    {
        if (ParseUrl(Read(UrlKey).Trim()) is not { } url) return null;
        var hash = SHA256.HashData(Encoding.UTF8.GetBytes($"{Read(NonceKey)} {url}"));
        return new(url, Read(NameKey), Convert.ToHexStringLower(hash.AsSpan(0, 8)));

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

    /// <summary>The announced problems that have not ended, one on each line.</summary>
    public const string OpenKey = "open";

    public static ResourceKey Key { get; } = new(ConfigMap.Resource, "kube-system", "controlplane-notifications");
}
