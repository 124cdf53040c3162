using System.Collections.Concurrent;
using System.Net;
using System.Security.Cryptography;
using ControlPlane.Api.Kinds.ImageTags;
using ControlPlane.Images;
using ControlPlane.Images.Registries;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.Logging.Abstractions;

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
        var secret = RandomNumberGenerator.GetHexString(32, lowercase: true);

        // containerd tries TLS first. Kestrel responds to that with 400 at once, upon which it uses plain HTTP.
        var builder = WebServers.CreateBuilder(
            NullLoggerFactory.Instance, TimeSpan.Zero, kestrel => kestrel.Listen(IPAddress.Loopback, 0));
        await using var server = builder.Build();
        server.Run(http => RelayAsync(http, secret, name.Repository));
        await server.StartAsync(cancellationToken);
        var alias = name with { Registry = new Uri(server.Urls.Single()).Authority, Repository = secret };
        var image = await containerd.PullAsync(alias, null, cancellationToken);
        _aliases[name] = alias;
        return image;
    }

    private async Task RelayAsync(HttpContext http, string secret, string repository)
    {
        var response = http.Response;
        response.StatusCode = StatusCodes.Status404NotFound;
        if (http.Request.Path.ToUriComponent().Split('/')
            is not ["", "v2", var given, ("manifests" or "blobs") and var kind, var reference] || given != secret)
        {
            return;
        }

        using var request = new HttpRequestMessage(http.Request.Method == "HEAD" ? HttpMethod.Head : HttpMethod.Get,
            $"https://{ImageTag.RegistryHost}/v2/{repository}/{kind}/{reference}");
        using var upstream = await cluster.SendAsync(request, http.RequestAborted);
        response.StatusCode = (int)upstream.StatusCode;
        response.ContentType = upstream.Content.Headers.ContentType?.ToString();
        response.ContentLength = upstream.Content.Headers.ContentLength;
        if (upstream.Headers.TryGetValues("Docker-Content-Digest", out var digests))
        {
            response.Headers["Docker-Content-Digest"] = digests.First();
        }

        await upstream.Content.CopyToAsync(response.Body, http.RequestAborted);
    }
}
