using System.Globalization;
using System.Text.Json.Nodes;
using ControlPlane.Agent.Images.Registries;
using ControlPlane.Agent.Linux;
using ControlPlane.Agent.Runtimes.Containers;
using ControlPlane.Images;
using ControlPlane.Images.Registries;
using Grpc.Core;
using Grpc.Net.Client;

namespace ControlPlane.Agent.Runtimes.Cri;

/// <summary>A CRI client for containerd's Unix socket. Failed calls throw <see cref="CriException"/>.</summary>
internal sealed class CriClient : IImageSource, IDisposable
{
    // The kubelet's default. Creating the first sandbox includes an image pull.
    private static readonly TimeSpan RequestTimeout = TimeSpan.FromMinutes(2);

    // CRI reports no progress, so only a total timeout can detect a stall. containerd resumes on the next pull.
    private static readonly TimeSpan PullTimeout = TimeSpan.FromMinutes(30);

    private readonly string _socket;
    private readonly GrpcChannel _channel;
    private readonly ImageService.ImageServiceClient _images;

    public CriClient(string socket)
    {
        _socket = socket;
        _channel = UnixGrpc.Open(socket);
        Runtime = new(_channel);
        _images = new(_channel);
    }

    /// <summary>The gRPC client whose methods are passed to <see cref="CallAsync"/>.</summary>
    public RuntimeService.RuntimeServiceClient Runtime { get; }

    /// <param name="isLongRunning">Whether to disable the request timeout.</param>
    public async Task<TResponse> CallAsync<TRequest, TResponse>(
        Func<TRequest, CallOptions, AsyncUnaryCall<TResponse>> call,
        TRequest request, CancellationToken cancellationToken, bool isLongRunning = false)
    {
        using var limit = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        if (!isLongRunning) limit.CancelAfter(RequestTimeout);
        try
        {
            return await call(request, new(cancellationToken: limit.Token));
        }
        catch (RpcException failure)
        {
            cancellationToken.ThrowIfCancellationRequested();
            throw new CriException(failure.StatusCode, failure.StatusCode switch
            {
                StatusCode.Unavailable or StatusCode.Cancelled =>
                    $"containerd is not responding at {_socket}: start it, or set --runtime oci:PATH.",
                StatusCode.Unimplemented =>
                    $"containerd at {_socket} has CRI disabled: remove \"cri\" from disabled_plugins in config.toml.",
                _ => $"containerd: {failure.Status.Detail}",
            });
        }
    }

    public async Task<StoredImage?> FindAsync(ImageReference name, CancellationToken cancellationToken)
    {
        var request = new ImageStatusRequest { Image = new() { Text = name.ToString() } };
        if ((await CallAsync(_images.ImageStatusAsync, request, cancellationToken)).Image is not { } image) return null;
        var user = image.User?.Value.ToString(CultureInfo.InvariantCulture) ?? image.UserName;
        return new(name.ToString(), image.Id, (long)image.SizeBytes, default, [],
            new ImageExecConfig() { User = user });
    }

    public async Task<StoredImage> PullAsync(
        ImageReference name, RegistryLogin? login, CancellationToken cancellationToken)
    {
        var pull = new ImagePull
        {
            Image = new() { Text = name.ToString() },
            Login = login is null ? null : new()
            {
                // containerd ignores the tokens if a user name is set.
                User = login.IdentityToken.Length + login.RegistryToken.Length > 0 ? "" : login.User,
                Password = login.Password,
                IdentityToken = login.IdentityToken,
                RegistryToken = login.RegistryToken,
            },
        };
        try
        {
            using var limit = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
            limit.CancelAfter(PullTimeout);
            await CallAsync(_images.PullImageAsync, pull, limit.Token, isLongRunning: true);
        }
        catch (OperationCanceledException) when (!cancellationToken.IsCancellationRequested)
        {
            throw new TimeoutException($"containerd did not finish the pull in {PullTimeout.TotalMinutes} minutes");
        }

        return await FindAsync(name, cancellationToken) ?? throw new IOException($"{name} was removed after its pull");
    }

    /// <summary>Returns an image's files (null without the overlayfs snapshotter) and its HOME.</summary>
    public async Task<(LayeredRoot? Root, string? Home)> InspectAsync(string id, CancellationToken cancellationToken)
    {
        var request = new ImageStatusRequest { Image = new() { Text = id }, Verbose = true };
        var status = await CallAsync(_images.ImageStatusAsync, request, cancellationToken);
        var info = JsonNode.Parse(status.Info.GetValueOrDefault("info", "{}"));
        var home = info.Texts("imageSpec", "config", "Env").LastOrDefault(one => one.Split('=') is ["HOME", _]);
        var layers = await FindLayersAsync(info.Text("chainID"), cancellationToken);
        return (layers is null ? null : new LayeredRoot(layers), home?["HOME=".Length..]);
    }

    public void Dispose() => _channel.Dispose();

    // CRI does not reveal the layers, but the mount options of a view do. They last as long as the image.
    private async Task<string[]?> FindLayersAsync(string chainId, CancellationToken cancellationToken)
    {
        const string lower = "lowerdir=";
        var snapshots = new Snapshots.SnapshotsClient(_channel);
        var headers = new Metadata { { "containerd-namespace", "k8s.io" } };
        var view = new SnapshotName { Snapshotter = "overlayfs", Key = $"view-{Guid.NewGuid():n}", Parent = chainId };
        SnapshotMounts mounts;
        try
        {
            mounts = await CallAsync(
                (request, call) => snapshots.ViewAsync(request, call.WithHeaders(headers)), view, cancellationToken);
        }
        catch (CriException failure) when (!failure.IsOutcomeUnknown)
        {
            return null;
        }

        // The view has no lease, so containerd's GC removes it too.
        Task removal = CallAsync(
            (request, call) => snapshots.RemoveAsync(request, call.WithHeaders(headers)), view, cancellationToken);
        await removal.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        if (mounts.Items is not [var mount]) return null;
        if (mount.Type == "bind") return [mount.Source];
        return mount.Options.FirstOrDefault(one => one.StartsWith(lower, StringComparison.Ordinal))?[lower.Length..]
            .Split(':');
    }
}

/// <summary>A CRI call failed or got no response.</summary>
internal sealed class CriException(StatusCode code, string message) : IOException(message)
{
    /// <summary>Whether no response arrived, so the call may still have taken effect.</summary>
    public bool IsOutcomeUnknown => code is StatusCode.Unavailable or StatusCode.Cancelled;
}
