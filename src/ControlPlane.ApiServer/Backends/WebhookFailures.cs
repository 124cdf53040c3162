using System.Collections.Concurrent;

namespace ControlPlane.ApiServer.Backends;

/// <summary>Identifies an admission webhook in one version of its configuration.</summary>
/// <param name="Revision">The resourceVersion of the configuration.</param>
public readonly record struct WebhookId(ResourceKey Configuration, string Revision, string Name);

/// <summary>A series of failed calls to one webhook.</summary>
/// <param name="Cause">The error of the last call.</param>
public sealed record WebhookFailure(WebhookId Id, string Cause, DateTimeOffset Since, DateTimeOffset Last);

/// <summary>Tracks the admission webhooks whose last call failed. A denial is not a failure. Thread-safe.</summary>
internal sealed class WebhookFailures(TimeProvider time)
{
    // Only a call shows that a webhook has recovered, and some webhooks are rarely called.
    private static readonly TimeSpan Retention = TimeSpan.FromMinutes(10);

    private readonly ConcurrentDictionary<WebhookId, (WebhookFailure Series, TimeSpan ExpiresAt)> _failures = [];

    /// <returns>Whether this failure starts a series.</returns>
    public bool Record(WebhookId id, string cause)
    {
        var now = time.GetUtcNow();
        RemoveExpired();
        var isKnown = _failures.TryGetValue(id, out var known);
        var since = isKnown ? known.Series.Since : now;
        _failures[id] = (new WebhookFailure(id, cause, since, now), time.GetUptime() + Retention);
        return !isKnown;
    }

    public void Clear(WebhookId id) => _failures.TryRemove(id, out _);

    /// <summary>Returns the series whose last failure is at most ten minutes old, oldest first.</summary>
    public IEnumerable<WebhookFailure> Recent()
    {
        RemoveExpired();
        return _failures.Values.Select(known => known.Series).OrderBy(failure => failure.Since);
    }

    private void RemoveExpired()
    {
        foreach (var entry in _failures)
        {
            if (time.GetUptime() > entry.Value.ExpiresAt) _failures.TryRemove(entry);
        }
    }
}
