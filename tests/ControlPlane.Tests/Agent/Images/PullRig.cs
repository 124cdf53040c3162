using System.Collections.Concurrent;
using System.Text.Json.Nodes;
using ControlPlane.Agent.Images;
using ControlPlane.Agent.Images.Registries;
using ControlPlane.Agent.Linux;
using ControlPlane.Agent.Pods;
using ControlPlane.Agent.Pods.Environments;
using ControlPlane.Api.Kinds.PersistentVolumes;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Kinds.Services;
using ControlPlane.Harness;
using ControlPlane.Images;
using ControlPlane.Images.Registries;
using Microsoft.Extensions.Time.Testing;

namespace ControlPlane.Tests.Agent.Images;

/// <summary>
/// The agent's complete pull path, over real HTTP to a mock registry. Retry delays are skipped, and an idle timeout
/// expires only when the test advances <see cref="Time"/>.
/// </summary>
internal sealed class PullRig : IAsyncDisposable
{
    private readonly string _data = Directory.CreateTempSubdirectory("pull-").FullName;
    private readonly HttpMessageInvoker _http;

    /// <param name="registries">The value of <c>--registries</c>.</param>
    public PullRig(string registries = "")
    {
        var handler = RegistryClient.CreateHandler();
        handler.UseProxy = false;
        _http = new(handler);
        Store = new(_data, Time);
        Puller = new(Store, new RegistryClient(_http, RegistryAddresses.Parse(registries), Time));
        Images = new(Puller, new SecretReader(Secrets), new Journal(Events), Time);
    }

    public PauselessTime Time { get; } = new();

    public ImageStore Store { get; }

    public ImagePuller Puller { get; }

    public PodImages Images { get; }

    /// <summary>The Secrets by name, each with its single key and value.</summary>
    public Dictionary<string, (string Key, string Value)> Secrets { get; } = [];

    /// <summary>The recorded events, as <c>reason: message</c>.</summary>
    public ConcurrentQueue<string> Events { get; } = new();

    public static Pod PodOf(string image, string uid = "u1", params string[] secrets) => new()
    {
        Metadata = new() { Name = "a", Uid = uid },
        Spec = new()
        {
            Containers = [new() { Name = "main", Image = image, ImagePullPolicy = "Always" }],
            ImagePullSecrets = [.. secrets.Select(name => new NamedReference(name))],
        },
    };

    /// <summary>
    /// Polls as the pod's worker does, until the image is available or <paramref name="stop"/> returns true.
    /// </summary>
    /// <returns>Null if stopped.</returns>
    public async Task<StoredImage?> PollAsync(Pod pod, Func<ImageMissingException, bool> stop)
    {
        StoredImage? image = null;
        await Eventually.UntilAsync(IsDoneAsync, () => "the image is still being pulled");
        return image;

        async Task<bool> IsDoneAsync()
        {
            try
            {
                image = await Images.FindAsync(pod, 0);
                return true;
            }
            catch (ImageMissingException missing)
            {
                return stop(missing);
            }
        }
    }

    /// <summary>Runs one pull. Returns null if it failed.</summary>
    public Task<StoredImage?> PullAsync(Pod pod) => PollAsync(pod, missing => missing.Reason == "ErrImagePull");

    public async ValueTask DisposeAsync()
    {
        await Images.DisposeAsync();
        _http.Dispose();
        RecursiveDelete.Delete(_data);
    }

    internal sealed class PauselessTime : FakeTimeProvider
    {
        /// <summary>The delays that were skipped.</summary>
        public ConcurrentQueue<TimeSpan> Pauses { get; } = new();

        public override ITimer CreateTimer(TimerCallback callback, object? state, TimeSpan dueTime, TimeSpan period)
        {
            if (dueTime >= RegistryTransport.IdleTimeout) return base.CreateTimer(callback, state, dueTime, period);
            Pauses.Enqueue(dueTime);
            return System.CreateTimer(callback, state, TimeSpan.Zero, period);
        }
    }

    private sealed class SecretReader(Dictionary<string, (string Key, string Value)> secrets) : ISourceReader
    {
        public Task<SourceData?> ReadAsync(Pod pod, SourceName name, CancellationToken cancellationToken) =>
            Task.FromResult(secrets.TryGetValue(name.Name, out var secret)
                ? new SourceData(
                    new() { ["data"] = new JsonObject { [secret.Key] = secret.Value } }, SourceKind.ConfigMap)
                : null);

        public Task<IReadOnlyList<Service>> ServicesAsync(Pod pod, CancellationToken cancellationToken) =>
            throw new NotSupportedException();

        public Task<PersistentVolume?> VolumeAsync(Pod pod, string claim, CancellationToken cancellationToken) =>
            throw new NotSupportedException();
    }

    private sealed class Journal(ConcurrentQueue<string> events) : IPodEventRecorder
    {
        public void RecordEvent(Pod pod, int container, string type, string reason, string message) =>
            events.Enqueue($"{reason}: {message}");

        public void RecordInput(Pod pod, PodInput input) => throw new NotSupportedException();

        public void Failed(Pod pod, PodInput.Exited exit, string lastLine) => throw new NotSupportedException();

        public void Killing(Pod pod, string container) => throw new NotSupportedException();

        public void ImageIgnored(Pod pod, string why) => throw new NotSupportedException();
    }
}
