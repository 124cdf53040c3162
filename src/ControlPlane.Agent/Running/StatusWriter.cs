using System.IO.Hashing;
using System.Threading.Channels;
using ControlPlane.Agent.Pods;
using ControlPlane.Api.Clients;
using ControlPlane.Api.Documents;
using ControlPlane.Api.Errors;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Resources;
using ControlPlane.Client;
using Microsoft.Extensions.Logging;

namespace ControlPlane.Agent.Running;

/// <summary>Tells the API what became of pods: patches <c>pods/status</c> and, when a deleted pod has ended, deletes
/// its object for good. A pod waits here as itself, not as a document, so a pod that changed ten times while the API
/// was away is written once, as it is then.</summary>
internal sealed class StatusWriter : IAsyncDisposable
{
    // A refusal that trying again soon cannot change, such as a missing permission.
    private static readonly TimeSpan RefusedRetryInterval = TimeSpan.FromSeconds(30);

    // Unbounded, but a pod is in it, or with one writer, at most once: an older status never overtakes a newer.
    private readonly Channel<PodActor> _unwritten = Channel.CreateUnbounded<PodActor>();
    private readonly IResourceClient _client;
    private readonly Deadlines _deadlines;
    private readonly TimeProvider _time;
    private readonly string _scheme;
    private readonly string _address;
    private readonly Func<Pod, string, string?> _addressOf;
    private readonly ILogger _logger;
    private readonly Random _chance;
    private readonly CancellationTokenSource _stopping = new();
    private readonly Task[] _writers;
    private int _pending;

    /// <param name="scheme">Of container ids.</param>
    /// <param name="address">Of the nodes.</param>
    /// <param name="addressOf">See <see cref="Runtimes.IContainerRuntime.AddressOf"/>.</param>
    /// <param name="parallelism">How many patches may be under way.</param>
    /// <param name="chance">Spreads retries.</param>
    public StatusWriter(IResourceClient client, Deadlines deadlines,
        TimeProvider time, string scheme, string address, Func<Pod, string, string?> addressOf, int parallelism,
        ILogger logger, Random chance)
    {
        _client = client;
        _deadlines = deadlines;
        _time = time;
        _scheme = scheme;
        _address = address;
        _addressOf = addressOf;
        _logger = logger;
        _chance = chance;
        _writers = [.. Enumerable.Range(0, parallelism).Select(_ => Task.Run(() => WriteAsync(_stopping.Token)))];
    }

    public void Enqueue(PodActor actor)
    {
        if (!actor.MarkUnwritten()) return;
        Interlocked.Increment(ref _pending);
        _unwritten.Writer.TryWrite(actor);
    }

    /// <summary>Completes when nothing waits to be written, or the token is cancelled.</summary>
    public async Task FlushAsync(CancellationToken cancellationToken)
    {
        while (Volatile.Read(ref _pending) > 0)
        {
            await Task.Delay(TimeSpan.FromMilliseconds(20), _time, cancellationToken);
        }
    }

    public async ValueTask DisposeAsync()
    {
        await _stopping.CancelAsync();
        await Task.WhenAll(_writers);
        _stopping.Dispose();
    }

    private async Task WriteAsync(CancellationToken cancellationToken)
    {
        try
        {
            while (true)
            {
                // A pod wakes one reader. With WaitToReadAsync it would wake them all.
                var actor = await _unwritten.Reader.ReadAsync(cancellationToken);
                actor.BeginWrite();
                if (await TryWriteAsync(actor, cancellationToken) is { } wait)
                {
                    // It stays pending while it waits for its next try.
                    _deadlines.Add(_time.GetUtcNow() + wait, () => _unwritten.Writer.TryWrite(actor));
                }
                else if (actor.TryEndWrite()) Interlocked.Decrement(ref _pending);
                else _unwritten.Writer.TryWrite(actor);
            }
        }
        catch (OperationCanceledException) when (cancellationToken.IsCancellationRequested)
        {
            // The agent stops; the next one tells.
        }
    }

    /// <summary>A server that heard nothing of the node calls its pods unready, and does not take that back.</summary>
    public static bool IsContradicted(Pod pod, PodState state) =>
        !pod.IsReady && state.Conditions.TryGetValue("Ready", out var ready) && ready.IsTrue;

    /// <returns>When to try again, or null when the API knows.</returns>
    private async Task<TimeSpan?> TryWriteAsync(PodActor actor, CancellationToken cancellationToken)
    {
        // The state first: the pod is never older than it.
        var (state, pod) = (actor.State!, actor.Pod);
        // The API has said that it has no such pod. Another may have its name, on another node.
        if (state.Stop?.Cause == StopCause.Gone) return null;
        var key = new ResourceKey(Pod.Resource, pod.Metadata.Namespace, pod.Metadata.Name);
        try
        {
            if (!actor.IsForeign)
            {
                var status = StatusOf(pod, state);
                var digest = XxHash128.HashToUInt128(status);
                if (actor.WrittenStatus != digest || IsContradicted(pod, state))
                {
                    await _client.ReportAsync(key, status, cancellationToken);
                    actor.WrittenStatus = digest;
                }
            }

            if (state.IsOver && pod.Metadata.IsBeingDeleted)
            {
                await _client.DeleteAsync(key, new(GracePeriodSeconds: 0, Uid: pod.Metadata.Uid), cancellationToken);
            }

            actor.WriteFailures = 0;
            return null;
        }
        catch (ApiException refusal) when (refusal.IsNotFound)
        {
            // The watch will tell, and end the pod.
            return null;
        }
        catch (ApiException refusal) when (refusal.IsConflict)
        {
            // Another pod has its name, or other writers were faster each time. Only the latter is worth another try.
            return await IsGoneAsync(key, pod.Metadata.Uid, cancellationToken)
                ? null
                : Backoff.Connections.After(++actor.WriteFailures, _chance.NextDouble());
        }
        catch (ApiException refusal) when (refusal.Status.Code is >= 400 and < 500 and not 408 and not 429)
        {
            _logger.LogWarning("status of pod {Namespace}/{Name} was refused: {Reason}; trying again in {Seconds} s",
                key.Namespace, key.Name, refusal.Message, RefusedRetryInterval.TotalSeconds);
            return RefusedRetryInterval;
        }
        catch (Exception exception)
            when (exception is not OperationCanceledException || !cancellationToken.IsCancellationRequested)
        {
            // The server is away. Pods run on; what they became is told when it is back.
            return Backoff.Connections.After(++actor.WriteFailures, _chance.NextDouble());
        }
    }

    private byte[] StatusOf(Pod pod, PodState state) => StoredForm.Encode(
        json => PodStatusDocument.Write(json, pod, state, _scheme, _address, _addressOf(pod, _address)));

    private async Task<bool> IsGoneAsync(ResourceKey key, string uid, CancellationToken cancellationToken)
    {
        try
        {
            return (await _client.GetAsync(key, cancellationToken)).Uid != uid;
        }
        catch (ApiException refusal)
        {
            // An agent may not read a namesake on another node.
            return refusal.IsNotFound || refusal.Status.Code == 403;
        }
        catch (Exception exception)
            when (exception is not OperationCanceledException || !cancellationToken.IsCancellationRequested)
        {
            return false;
        }
    }
}
