using System.Collections.Concurrent;
using System.Text;
using System.Threading.Channels;

namespace ControlPlane.ApiServer.Backends;

/// <summary>
/// Calls the webhooks of plug-ins. A plug-in does not listen; it connects to every server and receives the calls on
/// that stream (ADR 96). Thread-safe.
/// </summary>
internal sealed class PluginBackends(TimeProvider time)
{
    // The TLD is reserved, so no other server ever resolves it.
    private const string HostSuffix = ".plugin.controlplane.invalid";

    // More than the concurrent writes of one server.
    private const int QueuedCallsMax = 1024;

    // Bridges a reconnect, and leaves time for the call within the webhook's two seconds.
    private static readonly TimeSpan ConnectTimeout = TimeSpan.FromSeconds(1.5);

    private readonly Lock _lock = new();
    private readonly List<PluginStream> _streams = [];
    private TaskCompletionSource _connected = new(TaskCreationOptions.RunContinuationsAsynchronously);

    /// <summary>Returns the plug-in that a webhook's URL addresses, or null if it addresses a real host.</summary>
    public static string? PluginOf(string url) => url.Contains(HostSuffix, StringComparison.Ordinal)
        && Uri.TryCreate(url, UriKind.Absolute, out var uri) && uri.Host.EndsWith(HostSuffix, StringComparison.Ordinal)
        ? uri.Host[..^HostSuffix.Length] : null;

    /// <summary>Adds a stream, which gets the plug-in's calls until a newer one is added.</summary>
    public PluginStream Connect(string plugin)
    {
        var stream = new PluginStream(this, plugin);
        lock (_lock)
        {
            _streams.Add(stream);
            _connected.SetResult();
            _connected = new(TaskCreationOptions.RunContinuationsAsynchronously);
        }

        return stream;
    }

    /// <summary>Completes a call. Ignores a response that comes too late or from another plug-in.</summary>
    public void Respond(string plugin, string id, byte[] body)
    {
        lock (_lock)
        {
            foreach (var stream in _streams.Where(stream => stream.Plugin == plugin))
            {
                if (stream.Calls.TryGetValue(id, out var call)) call.TrySetResult(body);
            }
        }
    }

    /// <param name="json">A document without line breaks.</param>
    /// <exception cref="BackendException">The plug-in is not connected, disconnected or timed out.</exception>
    public async Task<byte[]> CallAsync(
        string plugin, string url, ReadOnlyMemory<byte> json, TimeSpan timeout, CancellationToken cancellationToken)
    {
        using var deadline = new CancellationTokenSource(timeout, time);
        using var either = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken, deadline.Token);
        var id = Guid.NewGuid().ToString("N");
        var response = new TaskCompletionSource<byte[]?>(TaskCreationOptions.RunContinuationsAsynchronously);
        var head = $$"""{"id":"{{id}}","path":"{{new Uri(url).AbsolutePath}}","review":""";
        PluginStream? stream = null;
        try
        {
            stream = await FindAsync(plugin, either.Token) ?? throw NotRunning();
            stream.Calls[id] = response;
            if (!stream.Lines.Writer.TryWrite([.. Encoding.UTF8.GetBytes(head), .. json.Span, .. "}\n"u8]))
            {
                throw new BackendException($"plug-in {plugin} does not accept requests");
            }

            return await response.Task.WaitAsync(either.Token)
                ?? throw new BackendException($"plug-in {plugin} disconnected before it responded");
        }
        catch (OperationCanceledException) when (!cancellationToken.IsCancellationRequested)
        {
            throw stream is null ? NotRunning()
                : new BackendException($"plug-in {plugin} did not respond within {timeout.TotalSeconds} s");
        }
        finally
        {
            stream?.Calls.TryRemove(id, out _);
        }

        BackendException NotRunning() => new($"plug-in {plugin} is not running, or cannot reach this server");
    }

    private async Task<PluginStream?> FindAsync(string plugin, CancellationToken cancellationToken)
    {
        var started = time.GetTimestamp();
        while (true)
        {
            Task connected;
            lock (_lock)
            {
                if (_streams.FindLast(stream => stream.Plugin == plugin) is { } newest) return newest;
                connected = _connected.Task;
            }

            // A name with a dot is an author's process, which may have left its registration behind.
            var left = ConnectTimeout - time.GetElapsedTime(started);
            if (left <= TimeSpan.Zero || plugin.Contains('.')) return null;
            try
            {
                await connected.WaitAsync(left, time, cancellationToken);
            }
            catch (TimeoutException)
            {
                return null;
            }
        }
    }

    /// <summary>One connection of a plug-in. Disposing it fails the calls that wait for a response.</summary>
    internal sealed class PluginStream(PluginBackends backends, string plugin) : IDisposable
    {
        public string Plugin => plugin;

        /// <summary>The calls to send, each a line of JSON with <c>id</c>, <c>path</c> and <c>review</c>.</summary>
        public Channel<byte[]> Lines { get; } = Channel.CreateBounded<byte[]>(QueuedCallsMax);

        public ConcurrentDictionary<string, TaskCompletionSource<byte[]?>> Calls { get; } = [];

        public void Dispose()
        {
            lock (backends._lock) backends._streams.Remove(this);
            Lines.Writer.TryComplete();
            foreach (var call in Calls.Values) call.TrySetResult(null);
        }
    }
}
