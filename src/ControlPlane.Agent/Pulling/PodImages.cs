using System.Collections.Concurrent;
using System.Globalization;
using ControlPlane.Agent.Environments;
using ControlPlane.Agent.Images;
using ControlPlane.Agent.Pods;
using ControlPlane.Agent.Registries;
using ControlPlane.Api.Kinds.Pods;

namespace ControlPlane.Agent.Pulling;

/// <summary>Finds the image of each container, as its pull policy says. Pulls run in the background, so that a slow
/// registry keeps no other pod waiting; reasons and events are a kubelet's.</summary>
internal sealed class PodImages(IImageSource images, ISourceReader sources, IPodJournal journal, TimeProvider time)
    : IAsyncDisposable
{
    public static readonly TimeSpan BackoffBase = TimeSpan.FromSeconds(10);

    public static readonly TimeSpan BackoffMax = TimeSpan.FromMinutes(5);

    // A check whether a known image is current takes some milliseconds: worth waiting for.
    private static readonly TimeSpan Patience = TimeSpan.FromMilliseconds(50);

    // The first reason stays this long before it becomes ImagePullBackOff.
    private static readonly TimeSpan FailureShown = TimeSpan.FromSeconds(2);

    private static readonly TimeSpan LookAgainMax = TimeSpan.FromSeconds(1);

    // One for each container that waits. Calls for one pod come one at a time.
    private readonly ConcurrentDictionary<ContainerKey, Attempt> _attempts = new();
    private readonly CancellationTokenSource _stopping = new();

    /// <summary>The image to start a container from.</summary>
    /// <param name="advice">A sentence to follow each failure, or empty.</param>
    /// <exception cref="ImageMissingException">It is not here yet; ask again later.</exception>
    public async Task<StoredImage> FindAsync(Pod pod, int container, string advice = "")
    {
        var specification = pod.Spec.ContainerAt(container);
        var text = specification.Image ?? "";
        var key = new ContainerKey(pod.Metadata.Uid, container);
        if (!_attempts.TryGetValue(key, out var attempt))
        {
            var name = Parse(pod, container, text, advice);
            if (specification.ImagePullPolicy != "Always" && await images.FindAsync(name, _stopping.Token) is { } known)
            {
                journal.Tell(pod, container, "Normal", "Pulled",
                    $"Container image \"{text}\" already present on machine");
                return known;
            }

            if (specification.ImagePullPolicy == "Never")
            {
                var missing = Advised($"Container image \"{text}\" is not present with pull policy of Never", advice);
                journal.Tell(pod, container, "Warning", "ErrImageNeverPull", missing);
                throw new ImageMissingException("ErrImageNeverPull", missing, BackoffBase);
            }

            attempt = _attempts[key] = Begin(pod, container, name, null);
        }
        else if (attempt.RetryAt is { } retryAt)
        {
            if (time.GetUtcNow() < retryAt) throw BackOff(pod, container, text, attempt, retryAt);
            attempt = _attempts[key] = Begin(pod, container, Parse(pod, container, text, advice), attempt);
        }

        await Task.WhenAny(attempt.Pull, Task.Delay(Patience, time));
        if (!attempt.Pull.IsCompleted) throw StillPulling(attempt);
        try
        {
            var image = await attempt.Pull;
            _attempts.TryRemove(key, out _);
            var seconds = (time.GetUtcNow() - attempt.BeganAt).TotalSeconds;
            journal.Tell(pod, container, "Normal", "Pulled", string.Create(CultureInfo.InvariantCulture,
                $"Successfully pulled image \"{text}\" in {seconds:0.###}s. Image size: {image.SizeBytes} bytes."));
            return image;
        }
        catch (Exception refused) when (refused is RegistryException or InvalidDataException or IOException
            or HttpRequestException or UnauthorizedAccessException or SourceUnavailableException)
        {
            attempt.Failure = Advised(refused.Message, advice);
            attempt.RetryAt = time.GetUtcNow() + attempt.Backoff;
            var message = $"Failed to pull image \"{text}\": {attempt.Failure}";
            journal.Tell(pod, container, "Warning", "Failed", message);
            journal.Tell(pod, container, "Warning", "Failed", "Error: ErrImagePull");
            throw new ImageMissingException("ErrImagePull", message, FailureShown);
        }
    }

    /// <summary>The pod is gone.</summary>
    public void Forget(Pod pod)
    {
        foreach (var key in _attempts.Keys.Where(key => key.Uid == pod.Metadata.Uid)) _attempts.TryRemove(key, out _);
    }

    public async ValueTask DisposeAsync()
    {
        await _stopping.CancelAsync();
        foreach (var attempt in _attempts.Values)
        {
            await ((Task)attempt.Pull).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }

        _stopping.Dispose();
    }

    private static string Advised(string failure, string advice) =>
        advice.Length == 0 ? failure : $"{failure.TrimEnd('.')}. {advice}";

    private ImageReference Parse(Pod pod, int container, string text, string advice)
    {
        try
        {
            return ImageReference.Parse(text);
        }
        catch (FormatException wrong)
        {
            var message = Advised(text.Length == 0
                ? $"container {pod.Spec.ContainerAt(container).Name} has no image" : wrong.Message, advice);
            journal.Tell(pod, container, "Warning", "InspectFailed", message);
            journal.Tell(pod, container, "Warning", "Failed", "Error: InvalidImageName");
            throw new ImageMissingException("InvalidImageName", message, BackoffMax);
        }
    }

    private Attempt Begin(Pod pod, int container, ImageReference name, Attempt? last)
    {
        journal.Tell(pod, container, "Normal", "Pulling",
            $"Pulling image \"{pod.Spec.ContainerAt(container).Image}\"");
        var backoff = last is null ? BackoffBase : last.Backoff * 2 < BackoffMax ? last.Backoff * 2 : BackoffMax;
        return new(Task.Run(() => PullAsync(pod, container, name)), time.GetUtcNow(), backoff, last?.Failure);
    }

    private async Task<StoredImage> PullAsync(Pod pod, int container, ImageReference name)
    {
        RegistryLogin? login = null;
        foreach (var secret in pod.Spec.ImagePullSecrets)
        {
            var data = await sources.ReadAsync(pod, new(SourceKind.Secret, secret.Name), _stopping.Token);
            if (data is null)
            {
                journal.Tell(pod, container, "Warning", "FailedToRetrieveImagePullSecret",
                    $"Unable to retrieve some image pull secrets ({secret.Name}); attempting to pull the image may not "
                        + "succeed.");
            }
            else if (login is null && data.Entries.TryGetValue(".dockerconfigjson", out var config))
            {
                login = RegistryLogin.Find(config, name.Registry);
            }
        }

        return await images.PullAsync(name, login, _stopping.Token);
    }

    private ImageMissingException BackOff(
        Pod pod, int container, string text, Attempt attempt, DateTimeOffset retryAt)
    {
        var message = $"Back-off pulling image \"{text}\"";
        if (!attempt.IsBackoffTold)
        {
            journal.Tell(pod, container, "Normal", "BackOff", message);
            journal.Tell(pod, container, "Warning", "Failed", "Error: ImagePullBackOff");
            attempt.IsBackoffTold = true;
        }

        return new("ImagePullBackOff", $"{message}: {attempt.Failure}", retryAt - time.GetUtcNow());
    }

    // A long pull is looked at less often: the later by a quarter at most.
    private ImageMissingException StillPulling(Attempt attempt)
    {
        var later = (time.GetUtcNow() - attempt.BeganAt) / 4;
        var pause = later < Patience ? Patience : later < LookAgainMax ? later : LookAgainMax;
        return attempt.FailureBefore is { } failure ? new("ImagePullBackOff", failure, pause)
            : new("ContainerCreating", "", pause);
    }

    private readonly record struct ContainerKey(string Uid, int Container);

    /// <summary>One pull for one container, and what is known of those before.</summary>
    private sealed class Attempt(
        Task<StoredImage> pull, DateTimeOffset beganAt, TimeSpan backoff, string? failureBefore)
    {
        public Task<StoredImage> Pull => pull;

        public DateTimeOffset BeganAt => beganAt;

        /// <summary>The pause after this pull, should it fail.</summary>
        public TimeSpan Backoff => backoff;

        public string? FailureBefore => failureBefore;

        public string? Failure { get; set; }

        /// <summary>Null: the pull has not failed.</summary>
        public DateTimeOffset? RetryAt { get; set; }

        public bool IsBackoffTold { get; set; }
    }
}

/// <summary>A container cannot start because its image is not here. The events about it are written.</summary>
internal sealed class ImageMissingException(string reason, string message, TimeSpan retryAfter) : Exception(message)
{
    public string Reason => reason;

    public TimeSpan RetryAfter => retryAfter;
}
