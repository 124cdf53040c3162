using System.Collections.Concurrent;
using System.Collections.Immutable;
using ControlPlane.Api.Control;

namespace ControlPlane.Controllers.Runtime;

/// <summary>Executes the external calls in plans and caches the latest result of each.</summary>
internal sealed class Answers(TimeProvider time)
{
    // A call blocks only one of its controller's workers.
    private static readonly TimeSpan Patience = TimeSpan.FromMinutes(1);

    private readonly ConcurrentDictionary<ObjectName, ImmutableDictionary<string, (string Input, string Text)>>
        _known = [];

    /// <summary>Returns an object's cached results by call key.</summary>
    public ImmutableDictionary<string, (string Input, string Text)> Of(ObjectName name) =>
        _known.GetValueOrDefault(name, ImmutableDictionary<string, (string, string)>.Empty);

    /// <summary>Executes the calls that have no cached result for their input.</summary>
    /// <returns>Whether there is a new result, in which case the object must be reconciled again.</returns>
    /// <exception cref="TimeoutException">A call timed out.</exception>
    public async Task<bool> AskAsync(
        ObjectName name, IEnumerable<PlanStep.Call> questions, CancellationToken cancellationToken)
    {
        var isNew = false;
        foreach (var question in questions)
        {
            var known = Of(name);
            if (known.TryGetValue(question.Key, out var last) && last.Input == question.Input) continue;
            using var limit = new CancellationTokenSource(Patience, time);
            using var either = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken, limit.Token);
            string text;
            try
            {
                // Abandon a call that ignores its cancellation token after the same timeout.
                text = await question.Ask(either.Token).WaitAsync(either.Token);
            }
            catch (OperationCanceledException) when (limit.IsCancellationRequested)
            {
                throw new TimeoutException($"call \"{question.Key}\" timed out after {Patience.TotalSeconds} s");
            }

            _known[name] = known.SetItem(question.Key, (question.Input, text));
            isNew = true;
        }

        return isNew;
    }

    public void Forget(ObjectName name) => _known.TryRemove(name, out _);
}
