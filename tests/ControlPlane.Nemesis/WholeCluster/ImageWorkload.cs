using System.Collections.Concurrent;
using System.Security.Cryptography;
using System.Text;
using ControlPlane.Client.Configuration;
using ControlPlane.Client.Http;

namespace ControlPlane.Nemesis.WholeCluster;

/// <summary>Pushes small images through every server's registry, and pulls the acknowledged ones at the end.</summary>
/// <param name="servers">One configuration per server.</param>
internal sealed class ImageWorkload(IReadOnlyList<ClientConfig> servers) : IDisposable
{
    private const string Repository = "/v2/default/work";
    private const string ManifestType = "application/vnd.oci.image.manifest.v1+json";

    // Every replaced server copies all images, so more of them would leave less time for faults.
    private static readonly TimeSpan PushInterval = TimeSpan.FromSeconds(8);

    private readonly HttpClient _http =
        new(new SocketsHttpHandler { SslOptions = ClientTls.Of(servers[0]), UseProxy = false })
        {
            Timeout = TimeSpan.FromSeconds(5),
        };

    // The path and digest of each manifest and blob of an acknowledged image.
    private readonly ConcurrentQueue<(string Path, string Digest)> _acknowledged = [];
    private int _pushCount;

    public async Task RunAsync(CancellationToken stop)
    {
        for (var round = 0; !stop.IsCancellationRequested; round++)
        {
            await TryPushAsync(round % servers.Count);
            await Task.WhenAny(Task.Delay(PushInterval, stop));
        }
    }

    /// <returns>Whether the server acknowledged a new image.</returns>
    public async Task<bool> TryPushAsync(int server)
    {
        var tag = $"v{Interlocked.Increment(ref _pushCount)}";
        var config = Encoding.UTF8.GetBytes($$"""{"os":"linux","author":"{{tag}}"}""");
        var layer = RandomNumberGenerator.GetBytes(16 << 10);
        var manifest = Encoding.UTF8.GetBytes($$"""
            {"schemaVersion":2,"mediaType":"{{ManifestType}}","config":{{DescriptorOf(config, "config.v1+json")}},
             "layers":[{{DescriptorOf(layer, "layer.v1.tar")}}]}
            """);
        byte[][] blobs = [config, layer];
        foreach (var blob in blobs)
        {
            if (!await TrySendAsync(HttpMethod.Post, $"blobs/uploads/?digest={DigestOf(blob)}", blob)) return false;
        }

        if (!await TrySendAsync(HttpMethod.Put, $"manifests/{tag}", manifest)) return false;
        _acknowledged.Enqueue(($"manifests/{tag}", DigestOf(manifest)));
        foreach (var blob in blobs) _acknowledged.Enqueue(($"blobs/{DigestOf(blob)}", DigestOf(blob)));
        return true;

        async Task<bool> TrySendAsync(HttpMethod method, string path, byte[] body)
        {
            using var content = new ByteArrayContent(body);
            content.Headers.ContentType = new(body == manifest ? ManifestType : "application/octet-stream");
            return await SendAsync(server, method, path, content) is (201, _);
        }
    }

    /// <returns>A summary.</returns>
    public async Task<string> RequireImagesAsync()
    {
        if (_acknowledged.IsEmpty) throw new GuaranteeViolationException("no push was acknowledged");
        for (var server = 0; server < servers.Count; server++)
        {
            foreach (var (path, digest) in _acknowledged)
            {
                var (status, body) = await SendAsync(server, HttpMethod.Get, path, null);
                if (status == 200 && DigestOf(body) == digest) continue;
                throw new GuaranteeViolationException($"an acknowledged image is lost: s{server} responds to {path} "
                    + $"with {status} {(status == 200 ? "and other content" : Encoding.UTF8.GetString(body))}");
            }
        }

        return $"{_acknowledged.Count / 3} acknowledged images, each pulled from every server";
    }

    public void Dispose() => _http.Dispose();

    /// <returns>Status 0 if the server did not respond.</returns>
    private async Task<(int Status, byte[] Body)> SendAsync(
        int server, HttpMethod method, string path, HttpContent? content)
    {
        try
        {
            var url = new Uri(servers[server].Servers[0], $"{Repository}/{path}");
            using var request = new HttpRequestMessage(method, url) { Content = content };
            using var response = await _http.SendAsync(request);
            return ((int)response.StatusCode, await response.Content.ReadAsByteArrayAsync());
        }
        catch (Exception failure) when (failure is HttpRequestException or OperationCanceledException)
        {
            return (0, Encoding.UTF8.GetBytes(failure.Message));
        }
    }

    private static string DigestOf(byte[] content) => $"sha256:{Convert.ToHexStringLower(SHA256.HashData(content))}";

    private static string DescriptorOf(byte[] blob, string type) =>
        $$"""{"mediaType":"application/vnd.oci.image.{{type}}","digest":"{{DigestOf(blob)}}","size":{{blob.Length}}}""";
}
