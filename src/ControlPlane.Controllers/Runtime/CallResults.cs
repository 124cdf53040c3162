using System.Collections.Concurrent;
using System.Collections.Immutable;
using ControlPlane.Api.Control;

namespace ControlPlane.Controllers.Runtime;

/// <summary>Executes the external calls in plans and caches the latest result of each.</summary>
internal sealed class CallResults(TimeProvider time)
{
    // A call blocks only one of its controller's workers.
    private static readonly TimeSpan CallTimeout = TimeSpan.FromMinutes(1);

    private readonly ConcurrentDictionary<ObjectName, ImmutableDictionary<string, (string Input, string Text)>>
        _known = [];

    /// <summary>Returns an object's cached results by call key.</summary>
    public ImmutableDictionary<string, (string Input, string Text)> Of(ObjectName name) =>
        _known.GetValueOrDefault(name, ImmutableDictionary<string, (string, string)>.Empty);

    /// <summary>Executes the calls that have no cached result for their input.</summary>
    /// <returns>Whether there is a new result, in which case the object must be reconciled again.</returns>
    /// <exception cref="TimeoutException">A call timed out.</exception>
    public async Task<bool> InvokeAsync(
        ObjectName name, IEnumerable<PlanStep.Call> calls, CancellationToken cancellationToken)
    {
        var isNew = false;
        foreach (var call in calls)
        {
            var known = Of(name);
            if (known.TryGetValue(call.Key, out var last) && last.Input == call.Input) continue;
            using var limit = new CancellationTokenSource(CallTimeout, time);
            using var either = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken, limit.Token);
            string text;
            try
            {
                // Abandon a call that ignores its cancellation token after the same timeout.
                text = await call.Ask(either.Token).WaitAsync(either.Token);
            }
            catch (OperationCanceledException) when (limit.IsCancellationRequested)
            {
                throw new TimeoutException($"call \"{call.Key}\" timed out after {CallTimeout.TotalSeconds} s");
            }

            _known[name] = known.SetItem(call.Key, (call.Input, text));
            isNew = true;
        }

        return isNew;
    }

    public void Forget(ObjectName name) => _known.TryRemove(name, out _);
}
