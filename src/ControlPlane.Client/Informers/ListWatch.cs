namespace ControlPlane.Client.Informers;

/// <summary>
/// Lists, watches from the list's revision, resumes after a disconnect, and relists if the revision has been compacted.
/// Not thread-safe: while it runs, only its callbacks may use it.
/// </summary>
internal sealed class ListWatch(Backoff backoff, TimeProvider time, Random random)
{
    private bool _hasProgressed;
    private bool _isStopped;

    /// <summary>Where the next watch starts. Set it to skip the first list, or to null to list again.</summary>
    public long? Revision { get; set; }

    /// <summary>Whether the first list has succeeded or was skipped.</summary>
    public bool HasListed { get; private set; }

    /// <summary>Selects the errors to retry, including those of callbacks. Any other error ends the run.</summary>
    public Func<Exception, bool> IsRetryable { get; set; } = IsTransient;

    /// <summary>Called with each error that is retried.</summary>
    public Action<Exception>? OnInterrupted { get; set; }

    /// <summary>Checked before each attempt. The run ends when it returns false.</summary>
    public Func<bool> IsNeeded { get; init; } = () => true;

    public static bool IsTransient(Exception error) =>
        error is IOException or HttpRequestException or TimeoutException
            or ApiException { Status.Code: 410 or 429 or >= 500 };

    /// <summary>Records that the events up to a revision have been processed.</summary>
    public void Advance(long revision)
    {
        Revision = revision;
        _hasProgressed = true;
    }

    /// <summary>Ends the run when the current callback returns.</summary>
    public void Stop() => _isStopped = true;

    /// <summary>Delivers each list and each change, without bookmarks. Throws when canceled.</summary>
    public Task RunAsync(
        IResourceClient client, ResourceDescriptor resource, ListQuery query, Action<ResourceList> onList,
        Action<WatchEventType, ResourceObject> onChange, CancellationToken cancellationToken) => RunAsync(
        async () =>
        {
            var list = await client.ListAsync(resource, query, cancellationToken);
            onList(list);
            return list.Revision;
        },
        revision => DeliverAsync(client.WatchAsync(resource, query, revision, cancellationToken), onChange),
        cancellationToken);

    /// <summary>Runs with the caller's own requests, such as for tables. Throws when canceled.</summary>
    /// <param name="list">Processes a list and returns its revision.</param>
    /// <param name="watch">Processes the events after a revision, and calls <see cref="Advance"/>.</param>
    public async Task RunAsync(Func<Task<long>> list, Func<long, Task> watch, CancellationToken cancellationToken)
    {
        for (var failures = 0; IsNeeded();)
        {
            cancellationToken.ThrowIfCancellationRequested();
            var started = time.GetTimestamp();
            _hasProgressed = false;
            try
            {
                var revision = Revision ??= await list();
                HasListed = true;
                if (!_isStopped) await watch(revision);
            }
            catch (Exception error) when (IsRetryable(error))
            {
                cancellationToken.ThrowIfCancellationRequested();
                if (error is ApiException { Status.Code: 410 }) Revision = null;
                OnInterrupted?.Invoke(error);
            }

            if (_isStopped) return;

            // Reset the backoff only after an event or a long-lived watch. Otherwise a successful list followed by an
            // immediately failing watch would become a busy loop.
            failures = _hasProgressed || time.GetElapsedTime(started) >= backoff.Cap ? 0 : failures + 1;
            if (failures > 0) await Task.Delay(backoff.After(failures, random.NextDouble()), time, cancellationToken);
        }
    }

    /// <summary>Processes one watch, until it ends or the callback stops the run or asks for a list.</summary>
    public async Task DeliverAsync(IAsyncEnumerable<WatchEvent> events, Action<WatchEventType, ResourceObject> onChange)
    {
        await foreach (var change in events)
        {
            Advance(change.Revision);
            if (change.Object is { } item) onChange(change.Type, item);
            if (_isStopped || Revision is null) return;
        }
    }
}
