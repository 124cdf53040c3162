using System.Globalization;
using ControlPlane.Agent.Images.Registries;
using ControlPlane.Agent.Linux;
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

    public void Dispose() => _channel.Dispose();
}

/// <summary>A CRI call failed or got no response.</summary>
internal sealed class CriException(StatusCode code, string message) : IOException(message)
{
    /// <summary>Whether no response arrived, so the call may still have taken effect.</summary>
    public bool IsOutcomeUnknown => code is StatusCode.Unavailable or StatusCode.Cancelled;
}
