using ControlPlane.Api.Definitions;
using ControlPlane.Client.Informers;
using Microsoft.Extensions.Logging;

namespace ControlPlane.Controllers.Runtime;

/// <summary>
/// One cache per kind that outlives leadership terms. It runs for as long as an <see cref="InformerSet"/> mirrors it
/// (ADR 148). Thread-safe.
/// </summary>
/// <param name="client">An in-process client, because a cache catches up by bookmarks.</param>
public sealed class SharedCaches(IResourceClient client, TimeProvider time, ILogger logger, Random? random = null)
{
    private readonly InformerSet _factory = new(client, time, logger, random);
    private readonly Dictionary<(GroupVersionKind, string?), Source> _sources = [];

    internal IResourceClient Client => client;

    /// <summary>Feeds an informer until canceled, from when the cache has reached a revision.</summary>
    internal async Task FeedAsync(Informer mirror, long revisionMin, CancellationToken cancellationToken)
    {
        var source = Acquire(mirror.Resource);
        using var ended = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        try
        {
            var feeding = FeedAsync(source.Informer, mirror, revisionMin, ended.Token);
            // The source ends first only if it fails.
            var first = await Task.WhenAny(feeding, source.Running);
            await ended.CancelAsync();
            await feeding.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            await first;
        }
        finally
        {
            await ReleaseAsync(source);
        }
    }

    private static async Task FeedAsync(
        Informer source, Informer mirror, long revisionMin, CancellationToken cancellationToken)
    {
        await source.WhenSynced(cancellationToken);
        Invariant.That(await source.CatchUpAsync(revisionMin, cancellationToken));
        // Kinds deliver their initial objects in parallel.
        await Task.Yield();
        await source.MirrorToAsync(mirror, cancellationToken);
    }

    private static (GroupVersionKind, string?) KeyOf(ResourceDescriptor resource) =>
        (resource.Kind, (resource.Custom as CustomKind)?.Fingerprint);

    private Source Acquire(ResourceDescriptor resource)
    {
        lock (_sources)
        {
            if (!_sources.TryGetValue(KeyOf(resource), out var source))
            {
                var informer = _factory.CreateFor(resource);
                var stopping = new CancellationTokenSource();
                source = new(informer, stopping, Task.Run(() => informer.RunAsync(stopping.Token)));
                _sources.Add(KeyOf(resource), source);
            }

            source.MirrorCount++;
            return source;
        }
    }

    private async Task ReleaseAsync(Source source)
    {
        lock (_sources)
        {
            if (--source.MirrorCount > 0) return;
            _sources.Remove(KeyOf(source.Informer.Resource));
        }

        using var stopping = source.Stopping;
        await stopping.CancelAsync();
        await source.Running;
    }

    private sealed record Source(Informer Informer, CancellationTokenSource Stopping, Task Running)
    {
        public int MirrorCount { get; set; }
    }
}
