using ControlPlane.Api.Kinds.Secrets;

namespace ControlPlane.Controllers.Acme;

/// <summary>The times of a namespace's orders in the last day. They outlive its Ingresses and the leader.</summary>
internal sealed class OrderBudget(Secret? stored, DateTimeOffset now)
{
    public const string SecretPrefix = "controlplane-acme-orders.";

    private const string Key = "times";
    private static readonly TimeSpan Window = TimeSpan.FromDays(1);

    private readonly List<DateTimeOffset> _times = [.. StateSecret.TextOf(stored, Key).Split(' ')
        .Select(text => Timestamps.TryParse(text, out var time) ? time : default)
        .Where(time => now - time < Window).Order()];

    public bool IsUnused => _times.Count == 0;

    /// <summary>Returns when the next order fits the limit, or null if it does now.</summary>
    public DateTimeOffset? ExhaustedUntil(int limit) => _times.Count < limit ? null : _times[^limit] + Window;

    /// <summary>Returns the Secret's entry after one more order.</summary>
    public (string, string?) Charge() => (Key, string.Join(' ', _times.Append(now).Select(Timestamps.Format)));
}
