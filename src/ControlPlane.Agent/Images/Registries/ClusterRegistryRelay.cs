using System.Collections.Concurrent;
using System.Net;
using System.Net.Sockets;
using System.Security.Cryptography;
using ControlPlane.Api.Kinds.ImageTags;
using ControlPlane.Images;
using ControlPlane.Images.Registries;

namespace ControlPlane.Agent.Images.Registries;

/// <summary>
/// Lets containerd pull from the cluster's registry without configuration. For the duration of a pull, a loopback
/// listener serves the one repository under a random name, which neither local users nor pods can guess.
/// </summary>
/// <param name="cluster">Uses a <see cref="ClusterRegistryHandler"/>.</param>
internal sealed class ClusterRegistryRelay(IImageSource containerd, HttpMessageInvoker cluster) : IImageSource
{
    // After a restart of the agent, images are pulled again, which downloads only their manifests.
    private readonly ConcurrentDictionary<ImageReference, ImageReference> _aliases = new();

    public Task<StoredImage?> FindAsync(ImageReference name, CancellationToken cancellationToken) =>
        containerd.FindAsync(_aliases.GetValueOrDefault(name, name), cancellationToken);

    public async Task<StoredImage> PullAsync(
        ImageReference name, RegistryLogin? login, CancellationToken cancellationToken)
    {
        if (name.Registry != ImageTag.RegistryHost) return await containerd.PullAsync(name, login, cancellationToken);
        var alias = name with
        {
            Registry = FreeAddress(),
            Repository = RandomNumberGenerator.GetHexString(32, lowercase: true),
        };
        using var listener = new HttpListener { Prefixes = { $"http://{alias.Registry}/v2/{alias.Repository}/" } };
        listener.Start();
        using var done = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        var pull = containerd.PullAsync(alias, null, cancellationToken);
        var requests = new List<Task>();
        while (listener.GetContextAsync() is var next && await Task.WhenAny(pull, next) == next)
        {
            requests.Add(RelayAsync(await next, name.Repository, done.Token));
        }

        await done.CancelAsync();
        await Task.WhenAll(requests).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        var image = await pull;
        _aliases[name] = alias;
        return image;
    }

    private async Task RelayAsync(HttpListenerContext http, string repository, CancellationToken cancellationToken)
    {
        using var response = http.Response;
        response.StatusCode = (int)HttpStatusCode.BadGateway;
        if (http.Request.Url?.Segments is not [_, _, _, ("manifests/" or "blobs/") and var kind, var reference]) return;
        using var request = new HttpRequestMessage(http.Request.HttpMethod == "HEAD" ? HttpMethod.Head : HttpMethod.Get,
            $"https://{ImageTag.RegistryHost}/v2/{repository}/{kind}{reference}");
        using var upstream = await cluster.SendAsync(request, cancellationToken);
        response.StatusCode = (int)upstream.StatusCode;
        response.ContentType = upstream.Content.Headers.ContentType?.ToString();
        if (upstream.Content.Headers.ContentLength is { } length) response.ContentLength64 = length;
        if (upstream.Headers.TryGetValues("Docker-Content-Digest", out var digests))
        {
            response.Headers["Docker-Content-Digest"] = digests.First();
        }

        await upstream.Content.CopyToAsync(response.OutputStream, cancellationToken);
    }

    // HttpListener cannot bind port 0. If another process takes the port first, the pull fails and is retried.
    private static string FreeAddress()
    {
        using var socket = new Socket(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp);
        socket.Bind(new IPEndPoint(IPAddress.Loopback, 0));
        return socket.LocalEndPoint!.ToString()!;
    }
}
