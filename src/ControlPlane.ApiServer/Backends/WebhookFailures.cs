using System.Collections.Concurrent;
using ControlPlane.Api.Resources;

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

    private readonly ConcurrentDictionary<WebhookId, WebhookFailure> _failures = [];

    public void Record(WebhookId id, string cause)
    {
        var now = time.GetUtcNow();
        RemoveExpired(now);
        _failures.AddOrUpdate(id, _ => new(id, cause, now, now), (_, first) => new(id, cause, first.Since, now));
    }

    public void Clear(WebhookId id) => _failures.TryRemove(id, out _);

    /// <summary>Returns the series whose last failure is at most ten minutes old, oldest first.</summary>
    public IEnumerable<WebhookFailure> Recent()
    {
        RemoveExpired(time.GetUtcNow());
        return _failures.Values.OrderBy(failure => failure.Since);
    }

    private void RemoveExpired(DateTimeOffset now)
    {
        foreach (var entry in _failures)
        {
            if (now - entry.Value.Last > Retention) _failures.TryRemove(entry);
        }
    }
}
