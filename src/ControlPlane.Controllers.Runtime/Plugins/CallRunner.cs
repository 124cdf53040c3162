using System.Collections.Concurrent;
using System.Text.Json.Nodes;
using ControlPlane.Api.Control;
using ControlPlane.Api.Patches;

namespace ControlPlane.Controllers.Runtime.Plugins;

/// <summary>
/// Makes the external calls of one controller, and stores their results encrypted in an annotation of the object
/// (ADR 93). Calls for one object must not overlap.
/// </summary>
/// <param name="annotation">The annotation's name.</param>
internal sealed class CallRunner(ControllerContext context, string plugin, string controller, string annotation)
{
    /// <summary>The limit on one object's results together. All of its annotations may have 256 KiB.</summary>
    public const int ResultsSizeBytesMax = 32 << 10;

    // A call blocks only one of its controller's workers.
    private static readonly TimeSpan CallTimeout = TimeSpan.FromMinutes(1);

    // Results whose write has failed so far. The reconciler does not see them, but the call is not repeated.
    private readonly ConcurrentDictionary<ResourceKey, CallResults> _pending = [];

    // Results that can never be stored. The reconciler sees them until the process exits.
    private readonly ConcurrentDictionary<ResourceKey, CallResults> _volatile = [];

    // The UIDs of the objects that have been seen with results, to notice the removal of the annotation.
    private readonly ConcurrentDictionary<ResourceKey, string> _withResults = [];

    private volatile ResultCipher? _cipher;

    /// <summary>Returns the function that looks up an object's results by key and input.</summary>
    /// <param name="document">The object's content.</param>
    public async Task<Func<string, string, string?>> ResultsOfAsync(
        ResourceObject item, JsonObject document, CancellationToken cancellationToken)
    {
        var stored = await StoredAsync(item, document, cancellationToken);
        if (!stored.IsEmpty) _withResults[item.Key] = item.Uid;
        var inMemory = Of(_volatile, item);
        return (key, input) => inMemory.Find(key, input) ?? stored.Find(key, input);
    }

    /// <summary>Makes a call and stores its result, unless the live object already has one.</summary>
    /// <param name="item">The cached object for which the call was planned.</param>
    /// <param name="evenIfDeleted">Whether to make the call although the object has been deleted since.</param>
    /// <returns>The object's latest state, or null if it was deleted or its deletion began.</returns>
    /// <exception cref="TimeoutException">The call timed out.</exception>
    public async Task<ResourceObject?> RunAsync(
        ResourceObject item, PlanStep.Call call, bool evenIfDeleted, CancellationToken cancellationToken)
    {
        // Load the key first: a call whose result cannot be stored would be repeated after every restart.
        var cipher = await CipherAsync(cancellationToken);
        // The previous leader may have stored the result, or finalized the object, since the cache saw it.
        if (await context.Client.FindAsync(item.Key, cancellationToken) is not { } live || live.Uid != item.Uid)
        {
            if (evenIfDeleted) await InvokeAsync(item, call, cancellationToken);
            return null;
        }

        if (!evenIfDeleted && IsBeingDeleted(live) && !IsBeingDeleted(item)) return null;
        var stored = await StoredAsync(live, live.ToDocument(), cancellationToken);
        if (stored.Find(call.Key, call.Input) is not null) return live;
        if (stored.IsEmpty) ReportLoss(live);
        var text = Of(_pending, item).Find(call.Key, call.Input) ?? await InvokeAsync(item, call, cancellationToken);
        _pending[item.Key] = Of(_pending, item).With(call.Key, call.Input, text);

        var encoded = stored.With(call.Key, call.Input, text).Encode();
        var problem = encoded.Length <= ResultsSizeBytesMax ? null
            : $"the object's results would have {encoded.Length} bytes, and the limit is {ResultsSizeBytesMax}";
        try
        {
            if (problem is null)
            {
                var written = await StoreAsync(item, cipher.Encrypt(encoded, item.Uid), cancellationToken);
                if (written is null) return null;
                live = written;
            }
        }
        catch (ApiException rejection) when (rejection.Status.Code is 413 or 422)
        {
            problem = rejection.Message;
        }

        Remove(_pending, item.Key, call.Key);
        if (problem is not null) KeepInMemory(item, call, text, problem);
        else Remove(_volatile, item.Key, call.Key);
        return live;
    }

    public void Forget(ResourceKey key)
    {
        _pending.TryRemove(key, out _);
        _volatile.TryRemove(key, out _);
        _withResults.TryRemove(key, out _);
    }

    private static bool IsBeingDeleted(ResourceObject item) => Lineage.Read(item.Content.Span).IsBeingDeleted;

    private static void Remove(ConcurrentDictionary<ResourceKey, CallResults> results, ResourceKey key, string call)
    {
        if (results.TryRemove(key, out var all) && all.Without(call) is { IsEmpty: false } rest) results[key] = rest;
    }

    private static CallResults Of(ConcurrentDictionary<ResourceKey, CallResults> results, ResourceObject item) =>
        results.TryGetValue(item.Key, out var found) && found.Uid == item.Uid ? found : new(item.Uid);

    private async Task<ResultCipher> CipherAsync(CancellationToken cancellationToken) =>
        _cipher ??= await ResultCipher.LoadAsync(context.Client, plugin, cancellationToken);

    // An annotation that does not decrypt was edited or copied from another object, and counts as absent.
    private async Task<CallResults> StoredAsync(
        ResourceObject item, JsonObject document, CancellationToken cancellationToken) =>
        document.TextOrNull("metadata", "annotations", annotation) is { } text
        && (await CipherAsync(cancellationToken)).Decrypt(text, item.Uid) is { } encoded
            ? CallResults.Decode(item.Uid, encoded)
            : new(item.Uid);

    // Returns null if the object has been deleted.
    private Task<ResourceObject?> StoreAsync(ResourceObject item, string encrypted, CancellationToken cancellationToken)
    {
        // The UID is the only precondition, because the result stays valid whatever else has changed.
        var metadata = new JsonObject
        {
            ["uid"] = item.Uid,
            ["annotations"] = new JsonObject { [annotation] = encrypted },
        };
        return context.Client.PatchAsync(
            item.Key, null, PatchKind.Merge, PlanExecutor.Encode(new() { ["metadata"] = metadata }), new(controller),
            cancellationToken).OrNullIfNotFound();
    }

    private void ReportLoss(ResourceObject item)
    {
        var hadResults = _withResults.TryRemove(item.Key, out var uid) && uid == item.Uid;
        var isUnreadable = item.ToDocument().TextOrNull("metadata", "annotations", annotation) is not null;
        if (!hadResults && !isUnreadable) return;
        var cause = isUnreadable ? "was edited or copied, or its key is lost" : "was removed";
        context.ReportProblem(controller, item, "CallResultsLost", $"the annotation {annotation} {cause}, so the calls "
            + "are repeated with their idempotency keys; check the external system for duplicates");
    }

    private void KeepInMemory(ResourceObject item, PlanStep.Call call, string text, string problem)
    {
        _volatile[item.Key] = Of(_volatile, item).With(call.Key, call.Input, text);
        context.ReportProblem(
            controller, item, "CallResultNotStored",
            $"the result of call \"{call.Key}\" is not stored, so the call is repeated after a restart: {problem}."
                + " Return less, such as an ID");
    }

    private async Task<string> InvokeAsync(ResourceObject item, PlanStep.Call call, CancellationToken cancellationToken)
    {
        using var limit = new CancellationTokenSource(CallTimeout, context.Time);
        using var either = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken, limit.Token);
        var key = CallResults.IdempotencyKeyOf(item.Uid, call.Key, call.Input).ToString();
        var token = either.Token;
        try
        {
            // Abandon a call that blocks its thread or ignores its token after the same timeout.
            return await Task.Run(() => call.AskWithKey?.Invoke(key, token) ?? call.Ask(token), token).WaitAsync(token)
                ?? "";
        }
        catch (OperationCanceledException) when (limit.IsCancellationRequested)
        {
            throw new TimeoutException($"call \"{call.Key}\" timed out after {CallTimeout.TotalSeconds} s");
        }
    }
}
