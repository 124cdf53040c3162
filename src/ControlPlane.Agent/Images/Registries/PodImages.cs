using System.Collections.Concurrent;
using System.Globalization;
using ControlPlane.Agent.Pods;
using ControlPlane.Agent.Pods.Environments;
using ControlPlane.Api.Kinds.ImageTags;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Images;
using ControlPlane.Images.Registries;

namespace ControlPlane.Agent.Images.Registries;

/// <summary>
/// Provides each container's image according to its pull policy. Pulls run in the background, so a slow registry does
/// not block other pods. Every failed pull is recorded as an event with the kubelet's reasons and retried with backoff.
/// </summary>
internal sealed class PodImages(
    IImageSource images, ISourceReader sources, IPodEventRecorder journal, TimeProvider time)
    : IAsyncDisposable
{
    public static readonly Backoff PullBackoff = new(TimeSpan.FromSeconds(10), TimeSpan.FromMinutes(5), Jitter: 0);

    // Checking that a cached image is current can take only milliseconds, so wait briefly before returning.
    private static readonly TimeSpan InlineWait = TimeSpan.FromMilliseconds(50);

    // How long ErrImagePull is shown before it changes to ImagePullBackOff.
    private static readonly TimeSpan FailureShown = TimeSpan.FromSeconds(2);

    private static readonly TimeSpan PollIntervalMax = TimeSpan.FromSeconds(1);

    // The interval then doubles, since a pod's events are rate-limited.
    private static readonly TimeSpan FirstProgressAfter = TimeSpan.FromSeconds(15);
    private static readonly TimeSpan ProgressIntervalMax = TimeSpan.FromMinutes(5);

    // One entry per waiting container. Calls for the same pod are never concurrent.
    private readonly ConcurrentDictionary<ContainerKey, Attempt> _attempts = new();

    // The run for which each container last got its image.
    private readonly ConcurrentDictionary<ContainerKey, (int Run, string? Image)> _provided = new();

    // Canceled pulls that may still be running.
    private readonly List<Task> _abandoned = [];
    private readonly CancellationTokenSource _stopping = new();

    /// <summary>
    /// Like <see cref="FindAsync"/>, but pulls and records events only once for a run. A start is repeated several
    /// times a second while it waits for a volume or a device.
    /// </summary>
    public async Task<StoredImage> FindForRunAsync(Pod pod, int container, int run, string hint = "")
    {
        var key = new ContainerKey(pod.Metadata.Uid, container);
        var text = pod.Spec.ContainerAt(container).Image;
        if (_provided.TryGetValue(key, out var last) && last == (run, text)
            && await images.FindAsync(ImageReference.Parse(text!), _stopping.Token) is { } known)
        {
            return known;
        }

        var image = await FindAsync(pod, container, hint);
        _provided[key] = (run, text);
        return image;
    }

    /// <summary>Returns the image to start a container from.</summary>
    /// <param name="hint">A hint to append to failure messages, or empty.</param>
    /// <exception cref="ImageMissingException">The image is not available yet. Retry later.</exception>
    public async Task<StoredImage> FindAsync(Pod pod, int container, string hint = "")
    {
        var specification = pod.Spec.ContainerAt(container);
        var text = specification.Image ?? "";
        var key = new ContainerKey(pod.Metadata.Uid, container);
        if (_attempts.TryGetValue(key, out var outdated) && outdated.Image != text) Abandon(key);
        var attempt = _attempts.GetValueOrDefault(key);
        if (attempt is null or { RetryAt: not null })
        {
            // Check even during backoff: the image may have been loaded, or pulled for another pod.
            var name = Parse(pod, container, text, hint);
            if (specification.ImagePullPolicy != "Always" && await images.FindAsync(name, _stopping.Token) is { } known)
            {
                Abandon(key);
                journal.RecordEvent(pod, container, "Normal", "Pulled",
                    $"Container image \"{text}\" already present on machine");
                return known;
            }

            if (specification.ImagePullPolicy == "Never")
            {
                var missing = WithHint($"Container image \"{text}\" is not present with pull policy of Never", hint);
                journal.RecordEvent(pod, container, "Warning", "ErrImageNeverPull", missing);
                throw new ImageMissingException("ErrImageNeverPull", missing, PullBackoff.Base);
            }

            if (attempt?.RetryAt is { } at && time.GetUptime() < at) throw BackOff(pod, container, attempt, at);
            Abandon(key);
            attempt = _attempts[key] = StartPull(pod, container, text, name, attempt);
        }

        await Task.WhenAny(attempt.Pull, Task.Delay(InlineWait, time));
        if (!attempt.Pull.IsCompleted) throw StillPulling(pod, container, attempt);
        try
        {
            var image = await attempt.Pull;
            Abandon(key);
            PullCounters.Add(time.GetUptime() - attempt.StartedAt, hasFailed: false);
            var seconds = (time.GetUptime() - attempt.StartedAt).TotalSeconds;
            journal.RecordEvent(pod, container, "Normal", "Pulled", string.Create(CultureInfo.InvariantCulture,
                $"Successfully pulled image \"{text}\" in {seconds:0.###}s. Image size: {image.SizeBytes} bytes."));
            return image;
        }
        catch (Exception failure) when (!_stopping.IsCancellationRequested)
        {
            // Catch everything, including unexpected decoder errors. Otherwise the pod would wait without a retry.
            attempt.Failure = WithHint(failure.Message, hint);
            PullCounters.Add(time.GetUptime() - attempt.StartedAt, hasFailed: true);
            attempt.RetryAt = time.GetUptime() + attempt.Backoff;
            var message = $"Failed to pull image \"{text}\": {attempt.Failure}";
            journal.RecordEvent(pod, container, "Warning", "Failed", message);
            journal.RecordEvent(pod, container, "Warning", "Failed", "Error: ErrImagePull");
            throw new ImageMissingException("ErrImagePull", message, FailureShown);
        }
    }

    /// <summary>Cancels a deleted pod's pulls, unless other pods are waiting for them.</summary>
    public void Forget(Pod pod)
    {
        foreach (var key in _attempts.Keys.Where(key => key.Uid == pod.Metadata.Uid)) Abandon(key);
        foreach (var key in _provided.Keys.Where(key => key.Uid == pod.Metadata.Uid)) _provided.TryRemove(key, out _);
    }

    public async ValueTask DisposeAsync()
    {
        await _stopping.CancelAsync();
        foreach (var key in _attempts.Keys) Abandon(key);
        await Task.WhenAll(_abandoned);
        _stopping.Dispose();
    }

    private void Abandon(ContainerKey key)
    {
        if (!_attempts.TryRemove(key, out var attempt)) return;
        var ending = attempt.CancelAsync();
        lock (_abandoned)
        {
            _abandoned.RemoveAll(task => task.IsCompleted);
            _abandoned.Add(ending);
        }
    }

    private static string WithHint(string failure, string hint) =>
        hint.Length == 0 ? failure : $"{failure.TrimEnd('.')}. {hint}";

    private ImageReference Parse(Pod pod, int container, string text, string hint)
    {
        try
        {
            // Checked here, because this node may have cached the image for a pod of its own namespace.
            var name = ImageReference.Parse(text);
            var own = $"{pod.Metadata.Namespace}/";
            return name.Registry != ImageTag.RegistryHost || name.Repository.StartsWith(own, StringComparison.Ordinal)
                ? name
                : throw new FormatException($"the image \"{text}\" is not in the pod's namespace; push it to "
                    + $"{ImageTag.RegistryHost}/{own}NAME");
        }
        catch (FormatException wrong)
        {
            var message = WithHint(text.Length == 0
                ? $"container {pod.Spec.ContainerAt(container).Name} has no image" : wrong.Message, hint);
            journal.RecordEvent(pod, container, "Warning", "InspectFailed", message);
            journal.RecordEvent(pod, container, "Warning", "Failed", "Error: InvalidImageName");
            throw new ImageMissingException("InvalidImageName", message, PullBackoff.Cap);
        }
    }

    private Attempt StartPull(Pod pod, int container, string text, ImageReference name, Attempt? last)
    {
        journal.RecordEvent(pod, container, "Normal", "Pulling", $"Pulling image \"{text}\"");
        return new(cancellation => PullAsync(pod, container, name, cancellation))
        {
            Image = text,
            Name = name,
            StartedAt = time.GetUptime(),
            Backoff = PullBackoff.Next(last?.Backoff),
            PreviousFailure = last?.Failure,
        };
    }

    private async Task<StoredImage> PullAsync(
        Pod pod, int container, ImageReference name, CancellationToken cancellationToken)
    {
        var logins = (await ReadKeyringAsync(pod, container, cancellationToken)).Lookup(name);
        if (logins.Count == 0) return await images.PullAsync(name, null, cancellationToken);
        var failures = new List<Exception>();
        foreach (var login in logins)
        {
            try
            {
                return await images.PullAsync(name, login, cancellationToken);
            }
            catch (Exception failure) when (
                failure is RegistryException { Failure: RegistryFailure.Rejected } or IOException)
            {
                // containerd's errors are IOExceptions and do not show whether credentials were the cause.
                failures.Add(failure);
            }
        }

        throw new RegistryException(string.Join("; ", failures.Select(failure => failure.Message).Distinct()));
    }

    private async Task<DockerKeyring> ReadKeyringAsync(Pod pod, int container, CancellationToken cancellationToken)
    {
        var keyring = new DockerKeyring();
        var unusable = new List<string>();
        foreach (var secret in pod.Spec.ImagePullSecrets.Where(secret => !string.IsNullOrEmpty(secret.Name)))
        {
            try
            {
                var data = await sources.ReadAsync(pod, new(SourceKind.Secret, secret.Name), cancellationToken);
                if (data is null) unusable.Add(secret.Name);
                else keyring.Add(data.Entries);
            }
            catch (Exception failure) when (failure is InvalidDataException or SourceUnavailableException)
            {
                unusable.Add($"{secret.Name}: {failure.Message}");
            }
        }

        if (unusable.Count > 0)
        {
            journal.RecordEvent(pod, container, "Warning", "FailedToRetrieveImagePullSecret",
                $"Unable to retrieve some image pull secrets ({string.Join(", ", unusable)}); attempting to pull the "
                    + "image may not succeed.");
        }

        return keyring;
    }

    private ImageMissingException BackOff(Pod pod, int container, Attempt attempt, TimeSpan retryAt)
    {
        var message = $"Back-off pulling image \"{attempt.Image}\"";
        if (!attempt.IsBackoffReported)
        {
            journal.RecordEvent(pod, container, "Normal", "BackOff", message);
            journal.RecordEvent(pod, container, "Warning", "Failed", "Error: ImagePullBackOff");
            attempt.IsBackoffReported = true;
        }

        return new("ImagePullBackOff", $"{message}: {attempt.Failure}", retryAt - time.GetUptime());
    }

    private ImageMissingException StillPulling(Pod pod, int container, Attempt attempt)
    {
        var elapsed = time.GetUptime() - attempt.StartedAt;
        if (elapsed >= attempt.ReportAfter)
        {
            attempt.ReportAfter = elapsed + Min(elapsed, ProgressIntervalMax);
            var progress = images.ProgressOf(attempt.Name) is { } known ? $": {known}" : "";
            journal.RecordEvent(pod, container, "Normal", "Pulling",
                $"Still pulling image \"{attempt.Image}\" after {(long)elapsed.TotalSeconds}s{progress}");
        }

        // Poll long pulls less often. Completion is noticed at most a quarter of the duration late.
        var pause = elapsed / 4 < InlineWait ? InlineWait : Min(elapsed / 4, PollIntervalMax);
        return attempt.PreviousFailure is { } failure ? new("ImagePullBackOff", failure, pause)
            : new("ContainerCreating", "", pause);
    }

    private static TimeSpan Min(TimeSpan first, TimeSpan second) => first < second ? first : second;

    private readonly record struct ContainerKey(string Uid, int Container);

    /// <summary>One pull for one container, with the backoff state from earlier pulls.</summary>
    private sealed class Attempt
    {
        private readonly CancellationTokenSource _cancellation = new();

        public Attempt(Func<CancellationToken, Task<StoredImage>> pull) =>
            Pull = Task.Run(() => pull(_cancellation.Token));

        public Task<StoredImage> Pull { get; }

        /// <summary>The image name as written in the pod spec.</summary>
        public required string Image { get; init; }

        public required ImageReference Name { get; init; }

        public required TimeSpan StartedAt { get; init; }

        /// <summary>The backoff to apply if this pull fails.</summary>
        public required TimeSpan Backoff { get; init; }

        public required string? PreviousFailure { get; init; }

        public string? Failure { get; set; }

        /// <summary>When to retry, or null if the pull has not failed.</summary>
        public TimeSpan? RetryAt { get; set; }

        /// <summary>When the next progress event is due, relative to <see cref="StartedAt"/>.</summary>
        public TimeSpan ReportAfter { get; set; } = FirstProgressAfter;

        public bool IsBackoffReported { get; set; }

        /// <summary>Cancels the pull and waits for it to finish.</summary>
        public async Task CancelAsync()
        {
            await _cancellation.CancelAsync();
            await ((Task)Pull).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            _cancellation.Dispose();
        }
    }
}

/// <summary>
/// A container cannot start because its image is not available. The events have already been recorded.
/// </summary>
internal sealed class ImageMissingException(string reason, string message, TimeSpan retryAfter) : Exception(message)
{
    public string Reason => reason;

    public TimeSpan RetryAfter => retryAfter;
}
