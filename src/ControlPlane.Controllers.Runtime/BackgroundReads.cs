using System.Collections.Concurrent;
using ControlPlane.Api.Control;

namespace ControlPlane.Controllers.Runtime;

/// <summary>
/// Runs a controller's slow reads outside its workers, at most one per object, so that a backend that hangs delays only
/// the objects that need it. Only the worker that holds a key may pass that key.
/// </summary>
/// <param name="requeue">Called when an object's read has ended.</param>
internal sealed class BackgroundReads<TResult>(Action<ObjectName> requeue) where TResult : class
{
    private readonly ConcurrentDictionary<ObjectName, Read> _reads = [];

    /// <summary>Returns the result of an ended read once, or rethrows its error. Otherwise starts a read.</summary>
    /// <param name="input">What the result depends on. A read of another input is canceled.</param>
    /// <param name="read">Must not write, because the end of a term cancels it and does not wait for it.</param>
    /// <returns>Null while the read is running.</returns>
    public TResult? Poll(
        ObjectName key, string input, Func<CancellationToken, Task<TResult>> read, CancellationToken cancellationToken)
    {
        if (!_reads.TryGetValue(key, out var known) || known.Input != input)
        {
            Forget(key);
            var canceling = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
            known = new(input, read(canceling.Token), canceling);
            _reads[key] = known;
            if (!known.Task.IsCompleted) _ = RequeueAsync(key, known.Task);
        }

        if (!known.Task.IsCompleted) return null;
        Forget(key);
        return known.Task.GetAwaiter().GetResult();
    }

    /// <summary>Cancels an object's read, or drops its result.</summary>
    public void Forget(ObjectName key)
    {
        if (!_reads.TryRemove(key, out var known)) return;
        known.Canceling.Cancel();
        known.Canceling.Dispose();
    }

    private async Task RequeueAsync(ObjectName key, Task read)
    {
        await read.ConfigureAwait(
            ConfigureAwaitOptions.SuppressThrowing | ConfigureAwaitOptions.ContinueOnCapturedContext);
        requeue(key);
    }

    private sealed record Read(string Input, Task<TResult> Task, CancellationTokenSource Canceling);
}
