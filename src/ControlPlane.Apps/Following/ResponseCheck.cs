using ControlPlane.Api.Kinds.Pods;

namespace ControlPlane.Apps.Following;

/// <summary>Sends a request to a pod that the client cannot reach directly. Throws only on cancellation.</summary>
internal delegate Task<PodReply> PodRequester(Pod pod, int port, StartupRequest request, CancellationToken stop);

/// <param name="Status">Null if there was no HTTP response.</param>
/// <param name="Text">The status and its reason phrase, or else why there was no response.</param>
internal sealed record PodReply(int? Status, string Text)
{
    /// <summary>The first lines of the body.</summary>
    public IReadOnlyList<string> Body { get; init; } = [];

    /// <summary>Whether the connection failed, which may be the fault of the way to the pod.</summary>
    public bool IsUnreachable { get; init; }
}

/// <summary>
/// Repeats the <see cref="StartupRequest"/> of new pods from the client, to fail early and show the response
/// (ADR 170). Not thread-safe.
/// </summary>
/// <param name="hasHealthPath">Whether the app has a readiness probe on the request's path.</param>
internal sealed class ResponseCheck(PodRequester? send, bool hasHealthPath, TimeProvider time) : IAsyncDisposable
{
    private static readonly TimeSpan RetryInterval = TimeSpan.FromMilliseconds(500);
    private static readonly TimeSpan UnreachableTimeout = TimeSpan.FromSeconds(5);

    // A health page may report errors until the app has connected to what it needs.
    private readonly TimeSpan _errorTimeout = hasHealthPath ? TimeSpan.FromSeconds(30) : TimeSpan.FromSeconds(3);
    private readonly Dictionary<string, Attempts> _byPod = [];
    private readonly CancellationTokenSource _stopping = new();

    /// <summary>Why a ready pod has passed without a response, or null.</summary>
    public string? SkipReason { get; private set; }

    /// <summary>Starts or continues a pod's check, without waiting for it.</summary>
    /// <returns>Whether the pod has passed, or needs no check.</returns>
    public bool Advance(Pod pod)
    {
        var port = pod.Spec.Containers.SelectMany(container => container.Ports)
            .FirstOrDefault(one => one.Name == StartupRequest.PortName);
        if (send is null || port is null || StartupRequest.Of(pod) is not { } request) return true;
        if (pod.Status.Phase != PodPhase.Running) return false;
        if (!_byPod.TryGetValue(pod.Metadata.Uid, out var attempts)) _byPod[pod.Metadata.Uid] = attempts = new();
        if (attempts.Pending is { IsCompleted: true } done) Record(attempts, done.GetAwaiter().GetResult(), pod);
        if (attempts.HasPassed) return true;
        var isDue = attempts.Last is null || time.GetElapsedTime(attempts.LastAt) >= RetryInterval;
        if (isDue) attempts.Pending ??= send(pod, port.Port, request, _stopping.Token);
        return false;
    }

    /// <summary>Returns the pod's last response, or null.</summary>
    public PodReply? LastOf(Pod? pod) => pod is null ? null : _byPod.GetValueOrDefault(pod.Metadata.Uid)?.Last;

    /// <summary>Returns whether the pod has kept responding with an error that waiting will not cure.</summary>
    public bool HasFailed(Pod pod)
    {
        var attempts = _byPod.GetValueOrDefault(pod.Metadata.Uid);

        // These are how an app, or a proxy in its container, reports that it is still starting or busy.
        return attempts is { HasPassed: false, Last.Status: >= 400 and not (429 or 502 or 503 or 504) }
            && time.GetElapsedTime(attempts.UnchangedSince, attempts.LastAt) >= _errorTimeout;
    }

    /// <summary>Describes the last response of a pod that has not become ready, or returns null.</summary>
    public string? Describe(Pod? pod)
    {
        if (pod is null || LastOf(pod) is not { IsUnreachable: false } last) return null;
        if (last.Status < 400 || (last.Status < 500 && !hasHealthPath)) return null;
        var request = StartupRequest.Of(pod)!;
        return $"GET {request.Path} for {request.Host} {(last.Status is null ? "" : "returned ")}{last.Text}";
    }

    public async ValueTask DisposeAsync()
    {
        await _stopping.CancelAsync();
        Task pending = Task.WhenAll(_byPod.Values.Select(attempts => attempts.Pending).OfType<Task>());
        await pending.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        _stopping.Dispose();
    }

    private void Record(Attempts attempts, PodReply response, Pod pod)
    {
        var now = time.GetTimestamp();
        var state = (response.Status, response.IsUnreachable, pod.IsReady);
        if (attempts.Last is null || state != attempts.State) attempts.UnchangedSince = now;
        attempts.Pending = null;
        attempts.Last = response;
        attempts.LastAt = now;
        attempts.State = state;
        var failsProbe = hasHealthPath && response.Status >= 400 && !pod.IsReady;
        attempts.HasPassed = response.Status is { } status && StartupRequest.Accepts(status) && !failsProbe;

        // The agent reaches a pod that stays ready, so only our way to it fails. The agent's check stands.
        if (!response.IsUnreachable || !pod.IsReady) return;
        if (time.GetElapsedTime(attempts.UnchangedSince) < UnreachableTimeout) return;
        attempts.HasPassed = true;
        SkipReason = response.Text;
    }

    private sealed class Attempts
    {
        public Task<PodReply>? Pending { get; set; }

        public PodReply? Last { get; set; }

        public long LastAt { get; set; }

        public (int? Status, bool IsUnreachable, bool IsReady) State { get; set; }

        public long UnchangedSince { get; set; }

        public bool HasPassed { get; set; }
    }
}
