using System.Collections.Concurrent;
using System.Net;
using System.Net.Http.Headers;
using System.Security.Authentication;
using System.Security.Cryptography;
using System.Text.Json;
using System.Text.Json.Nodes;
using System.Text.RegularExpressions;
using ControlPlane.Agent.Images;
using ControlPlane.Api.Quantities;

namespace ControlPlane.Agent.Registries;

/// <summary>Reads images from registries: the protocol of the OCI distribution specification, with Docker's tokens.
/// </summary>
/// <param name="http">Any thread uses it.</param>
internal sealed partial class RegistryClient(HttpMessageInvoker http, RegistryAddresses addresses, TimeProvider time)
{
    // A failure counts only when nothing arrived since the last one.
    private const int FailuresInARowMax = 5;

    private const int ManifestSizeMaxBytes = 4 << 20;

    private static readonly TimeSpan TokenLifeWhenUnsaid = TimeSpan.FromSeconds(60);

    private static readonly TimeSpan RetryInterval = TimeSpan.FromMilliseconds(500);

    private readonly ConcurrentDictionary<TokenKey, Token> _tokens = new();

    /// <summary>Reads a manifest and checks it.</summary>
    /// <param name="version">A tag or a digest.</param>
    /// <exception cref="RegistryException">The registry does not have it, or does not give it.</exception>
    public async Task<(ImageManifest Manifest, ContentDigest Digest)> ManifestAsync(
        ImageReference image, string version, RegistryLogin? login, CancellationToken cancellationToken)
    {
        using var answer = await AskAsync(
            image, $"manifests/{version}", ImageManifest.MediaTypes, 0, login, cancellationToken);
        var bytes = await ReadSmallAsync(answer, cancellationToken);
        var digest = ContentDigest.Of(bytes);
        if (ContentDigest.TryParse(version) is { } wanted && wanted != digest)
        {
            throw new RegistryException($"{image.Registry} answered with {digest} when asked for {wanted}");
        }

        return (ImageManifest.Parse(bytes), digest);
    }

    /// <summary>Downloads content to a file and checks it. After a broken connection it goes on where it was.</summary>
    /// <exception cref="RegistryException">The content is damaged, or the registry does not give it.</exception>
    public async Task<Stream> DownloadAsync(ImageReference image, ContentDescriptor content, string path,
        RegistryLogin? login, CancellationToken cancellationToken)
    {
        var file = new FileStream(path, FileMode.Create, FileAccess.ReadWrite, FileShare.None, 1,
            FileOptions.DeleteOnClose | FileOptions.Asynchronous);
        try
        {
            using var hash = IncrementalHash.CreateHash(HashAlgorithmName.SHA256);
            for (var failures = 0; ;)
            {
                var before = file.Length;
                try
                {
                    await GoOnAsync(image, content, file, hash, login, cancellationToken);
                    break;
                }
                catch (Exception broken) when (broken is IOException or HttpRequestException)
                {
                    failures = file.Length > before ? 0 : failures + 1;
                    if (failures >= FailuresInARowMax)
                    {
                        throw new RegistryException($"{image.Registry} breaks off: {broken.Message}", broken);
                    }

                    await Task.Delay(RetryInterval * failures, time, cancellationToken);
                }
            }

            var found = ContentDigest.Of(hash);
            if (found != content.Content) throw new RegistryException($"{content.Digest} arrived damaged, as {found}");
            file.Position = 0;
            return file;
        }
        catch
        {
            await file.DisposeAsync();
            throw;
        }
    }

    private async Task GoOnAsync(ImageReference image, ContentDescriptor content, FileStream file, IncrementalHash hash,
        RegistryLogin? login, CancellationToken cancellationToken)
    {
        if (file.Length == content.Size && content.Size > 0) return;
        using var answer = await AskAsync(
            image, $"blobs/{content.Content}", "*/*", file.Length, login, cancellationToken);
        await using var body = await answer.Content.ReadAsStreamAsync(cancellationToken);
        var buffer = new byte[1 << 16];

        // A registry may not know ranges, and begin anew.
        for (var known = answer.StatusCode == HttpStatusCode.PartialContent ? 0 : file.Length; known > 0;)
        {
            var skipped = await body.ReadAsync(
                buffer.AsMemory(0, (int)Math.Min(known, buffer.Length)), cancellationToken);
            if (skipped == 0) throw new IOException("the connection ended early");
            known -= skipped;
        }

        for (int count; (count = await body.ReadAsync(buffer, cancellationToken)) > 0;)
        {
            if (file.Length + count > content.Size)
            {
                throw new RegistryException($"{content.Digest} is longer than the {content.Size} bytes announced");
            }

            hash.AppendData(buffer.AsSpan(0, count));
            await file.WriteAsync(buffer.AsMemory(0, count), cancellationToken);
        }

        if (file.Length < content.Size) throw new IOException("the connection ended early");
    }

    private async Task<HttpResponseMessage> AskAsync(ImageReference image, string path, string accept, long from,
        RegistryLogin? login, CancellationToken cancellationToken)
    {
        var address = addresses.Of(image.Registry);
        var key = new TokenKey(image.Registry, image.Repository, login);
        for (var isAuthorized = false; ; isAuthorized = true)
        {
            var url = new Uri(address, $"/v2/{image.Repository}/{path}");
            using var request = new HttpRequestMessage(HttpMethod.Get, url);
            request.Headers.TryAddWithoutValidation("Accept", accept);
            if (from > 0) request.Headers.Range = new(from, null);
            if (_tokens.TryGetValue(key, out var token) && time.GetUtcNow() < token.GoodUntil)
            {
                request.Headers.Authorization = token.Header;
            }

            HttpResponseMessage answer;
            try
            {
                answer = await SendAsync(request, cancellationToken);
            }
            catch (HttpRequestException unreachable) when (from == 0)
            {
                throw new RegistryException(
                    $"{url.GetLeftPart(UriPartial.Authority)}: {unreachable.Message}", unreachable);
            }

            if (answer.IsSuccessStatusCode) return answer;
            using (answer)
            {
                if (answer.StatusCode == HttpStatusCode.Unauthorized && !isAuthorized)
                {
                    _tokens[key] = await AuthorizeAsync(address, image, login, answer, cancellationToken);
                    continue;
                }

                throw new RegistryException(await RefusalAsync(image, login, answer, cancellationToken));
            }
        }
    }

    private async Task<HttpResponseMessage> SendAsync(HttpRequestMessage request, CancellationToken cancellationToken)
    {
        try
        {
            return await http.SendAsync(request, cancellationToken);
        }
        catch (HttpRequestException failed) when (failed.InnerException is AuthenticationException refusal)
        {
            throw new RegistryException(
                $"{request.RequestUri!.GetLeftPart(UriPartial.Authority)}: {refusal.Message.TrimEnd('.')}. The node "
                + "must trust the registry's authority, and the registry must send its whole chain of certificates; "
                + "for one without TLS, start the agent with --registries", failed);
        }
    }

    private async Task<Token> AuthorizeAsync(Uri address, ImageReference image, RegistryLogin? login,
        HttpResponseMessage answer, CancellationToken cancellationToken)
    {
        var bearer = answer.Headers.WwwAuthenticate.FirstOrDefault(
            way => way.Scheme.Equals("Bearer", StringComparison.OrdinalIgnoreCase));
        if (bearer is null)
        {
            return login is not null ? new(login.Header, DateTimeOffset.MaxValue)
                : throw new RegistryException(await RefusalAsync(image, null, answer, cancellationToken));
        }

        var said = Parameter().Matches(bearer.Parameter ?? "").GroupBy(match => match.Groups["name"].Value)
            .ToDictionary(group => group.Key, group => group.First().Groups["value"].Value);
        if (!Uri.TryCreate(said.GetValueOrDefault("realm"), UriKind.Absolute, out var realm))
        {
            throw new RegistryException($"{image.Registry} asks for a token and does not say where it is");
        }

        if (login is not null && realm.Scheme != Uri.UriSchemeHttps && address.Scheme == Uri.UriSchemeHttps)
        {
            throw new RegistryException($"{image.Registry} wants the password over plain HTTP, at {realm}");
        }

        var service = Uri.EscapeDataString(said.GetValueOrDefault("service", ""));
        var query = $"service={service}&scope=repository:{image.Repository}:pull";
        var url = new UriBuilder(realm) { Query = realm.Query is { Length: > 1 } own ? $"{own[1..]}&{query}" : query };
        using var request = new HttpRequestMessage(HttpMethod.Get, url.Uri);
        request.Headers.Authorization = login?.Header;
        using var given = await SendAsync(request, cancellationToken);
        if (!given.IsSuccessStatusCode)
        {
            throw new RegistryException(await RefusalAsync(image, login, given, cancellationToken));
        }

        var document = Parsed(await ReadSmallAsync(given, cancellationToken));
        var token = TextOf(document?["token"]) ?? TextOf(document?["access_token"])
            ?? throw new RegistryException($"{realm} answered without a token");
        var life = document?["expires_in"] is JsonValue seconds && seconds.TryGetValue(out long count)
            ? Saturating.Seconds(count) : TokenLifeWhenUnsaid;

        // Some of it: the token should not end on its way.
        return new(new("Bearer", token), Saturating.Add(time.GetUtcNow(), life * 0.9));
    }

    private static async Task<string> RefusalAsync(
        ImageReference image, RegistryLogin? login, HttpResponseMessage answer, CancellationToken cancellationToken)
    {
        var words = TextOf((Parsed(await ReadSmallAsync(answer, cancellationToken))?["errors"] as JsonArray)
            ?.FirstOrDefault()?["message"]) ?? answer.ReasonPhrase;
        var what = $"{image}: {(int)answer.StatusCode} {words}";
        return answer.StatusCode switch
        {
            HttpStatusCode.NotFound => $"{what}: not found",
            HttpStatusCode.Unauthorized or HttpStatusCode.Forbidden when login is null =>
                $"{what}: the repository does not exist, or needs a login: name a secret in imagePullSecrets",
            HttpStatusCode.Unauthorized or HttpStatusCode.Forbidden =>
                $"{what}: the registry refuses user {login.User} of imagePullSecrets",
            HttpStatusCode.TooManyRequests => $"{what}: too many requests; a login may have a higher limit",
            _ => what,
        };
    }

    private static async Task<byte[]> ReadSmallAsync(HttpResponseMessage answer, CancellationToken cancellationToken)
    {
        await using var body = await answer.Content.ReadAsStreamAsync(cancellationToken);
        var bytes = new byte[ManifestSizeMaxBytes];
        var count = await body.ReadAtLeastAsync(bytes, bytes.Length, throwOnEndOfStream: false, cancellationToken);
        return count < bytes.Length ? bytes[..count]
            : throw new RegistryException($"{answer.RequestMessage?.RequestUri}: the answer is too long");
    }

    private static JsonObject? Parsed(byte[] json)
    {
        try
        {
            return JsonNode.Parse(json) as JsonObject;
        }
        catch (JsonException)
        {
            // A page for people, perhaps of a proxy.
            return null;
        }
    }

    private static string? TextOf(JsonNode? node) =>
        node is JsonValue value && value.TryGetValue(out string? text) ? text : null;

    private readonly record struct TokenKey(string Registry, string Repository, RegistryLogin? Login);

    private sealed record Token(AuthenticationHeaderValue Header, DateTimeOffset GoodUntil);

    [GeneratedRegex("(?<name>[a-z]+)=\"(?<value>[^\"]*)\"")]
    private static partial Regex Parameter();
}

/// <summary>An image cannot be had from its registry; the message says why.</summary>
internal sealed class RegistryException(string message, Exception? inner = null) : Exception(message, inner);
