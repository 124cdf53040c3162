using System.Collections.Concurrent;
using System.Collections.Specialized;
using System.Net;
using System.Security.Cryptography;
using System.Web;
using ControlPlane.Backups.Clusters;
using ControlPlane.Backups.Storage;
using ControlPlane.Harness;

namespace ControlPlane.Tests.Backups;

public sealed class S3StorageTests : IAsyncLifetime
{
    private static readonly byte[] Content = [.. Enumerable.Range(0, 100_000).Select(index => (byte)(index % 251))];

    private readonly List<string> _names = [];
    private readonly List<int> _partSizes = [];
    private readonly SortedDictionary<int, int> _sizeByPartNumber = [];
    private readonly HashSet<string> _keys = [];
    private FaultyS3Proxy _proxy = null!;
    private byte[]? _part;
    private byte[]? _stored;
    private bool _ignoresPositions;

    private static CancellationToken Stop => TestContext.Current.CancellationToken;

    public async ValueTask InitializeAsync() => _proxy = await FaultyS3Proxy.StartAsync(RespondAsync);

    public ValueTask DisposeAsync() => _proxy.DisposeAsync();

    [Theory]
    [InlineData("start", "Cut")]
    [InlineData("part", "Throttle Throttle Throttle Throttle Throttle Throttle Cut Stall")]
    [InlineData("complete", "Cut")]
    [InlineData("read", "Throttle Cut Stall Throttle Cut")]
    public async Task A_file_survives_faults(string operation, string faults)
    {
        var pending = new ConcurrentQueue<S3Fault>(faults.Split().Select(Enum.Parse<S3Fault>));
        _proxy.FaultOf = current => current == operation && pending.TryDequeue(out var fault) ? fault : S3Fault.None;
        using var storage = Open(timeoutSeconds: faults.Contains("Stall") ? 1 : 30);
        await storage.WriteAsync("a", new MemoryStream(Content), Stop);
        Assert.Equal(Content, await ReadAsync(storage));
        Assert.Empty(pending);
    }

    [Fact]
    public void The_parts_that_S3_allows_hold_its_largest_object() =>
        Assert.True(10_000L * S3Storage.PartBytesFor(5_000_000_000_000) > 5e12);

    [Fact]
    public async Task All_parts_but_the_last_have_the_size_that_the_estimate_needs()
    {
        using var storage = Open(expectedBytes: 5000L * (17 << 20));
        await storage.WriteAsync("a", new MemoryStream(new byte[35 << 20]), Stop);
        Assert.Equal([17 << 20, 17 << 20, 1 << 20], _partSizes);
    }

    [Fact]
    public async Task A_small_file_is_one_request()
    {
        using var storage = Open();
        await storage.WriteAsync("a", new MemoryStream([1]), Stop);
        Assert.Single(_proxy.Requests);
        Assert.Equal([1], _partSizes);
    }

    [Fact]
    public async Task A_heartbeat_is_one_request_that_a_locked_bucket_accepts()
    {
        var location = new BackupLocation(
            "s3://bucket", name => name.Contains("ENDPOINT") ? _proxy.Url.AbsoluteUri : "local");
        var owner = new BackupOwner("owner", []);
        await OwnerHeartbeat.WriteAsync(location, owner, DateTimeOffset.UnixEpoch, prunes: false, Stop);
        await OwnerHeartbeat.WriteAsync(location, owner, DateTimeOffset.UnixEpoch.AddMinutes(5), prunes: false, Stop);
        Assert.Equal(2, _proxy.Requests.Count);
        await FailsAsync(
            OwnerHeartbeat.WriteAsync(location, owner, DateTimeOffset.UnixEpoch, prunes: false, Stop), "ObjectLocked");
    }

    [Fact]
    public async Task A_listing_continues_at_its_marker()
    {
        _names.AddRange(["a", "b", "c"]);
        using var storage = Open();
        Assert.Equal(_names, (await storage.ListAsync(Stop)).Select(file => file.Name));
    }

    [Fact]
    public async Task A_listing_tells_files_from_directories()
    {
        _names.AddRange(["a/", "b", "c/"]);
        using var storage = Open();
        Assert.Equal(["a", "c"], await storage.ListDirectoriesAsync(Stop));
        Assert.Equal("b", Assert.Single(await storage.ListAsync(Stop)).Name);
    }

    [Fact]
    public async Task A_service_that_ignores_markers_and_ranges_causes_errors()
    {
        _names.AddRange(["a", "b"]);
        _stored = Content;
        _ignoresPositions = true;
        using var storage = Open();
        await FailsAsync(storage.ListAsync(Stop), "does not continue");
        _proxy.FaultOf = _ => S3Fault.Cut;
        await FailsAsync(ReadAsync(storage), "cannot resume");
    }

    [Fact]
    public async Task A_rejection_is_final_and_throttling_is_so_after_the_retry_period()
    {
        using var storage = Open(retrySeconds: 0.05);
        await FailsAsync(storage.ReadAsync("a", Stop), "NoSuchKey");
        Assert.Single(_proxy.Requests);
        _proxy.FaultOf = _ => S3Fault.Throttle;
        await FailsAsync(storage.ListAsync(Stop), "SlowDown");
    }

    private static async Task FailsAsync(Task task, string cause) =>
        Assert.Contains(cause, (await Assert.ThrowsAsync<IOException>(() => task)).Message);

    private static async Task<byte[]> ReadAsync(S3Storage storage)
    {
        await using var content = (await storage.ReadAsync("a", Stop)).Content;
        using var copy = new MemoryStream();
        await content.CopyToAsync(copy, Stop);
        return copy.ToArray();
    }

    private S3Storage Open(int timeoutSeconds = 30, double retrySeconds = 60, long expectedBytes = 0)
    {
        var location = new S3Location("bucket", "", _proxy.Url, "local", "key", "secret", null);
        var backoff = new Backoff(TimeSpan.FromMilliseconds(1), TimeSpan.FromMilliseconds(1), 0);
        var timeout = TimeSpan.FromSeconds(timeoutSeconds);
        return new(location, new S3Timeouts(timeout, TimeSpan.FromSeconds(retrySeconds), backoff))
        {
            ExpectedBytes = () => expectedBytes,
        };
    }

    // R2 wants equal parts, and AWS 5 MiB in each but the last. A locked bucket rejects a second write of a key.
    private HttpResponseMessage? FindRejection(HttpRequestMessage request, NameValueCollection query)
    {
        var isCompletion = request.Method == HttpMethod.Post && query["uploadId"] is not null && _part is not null;
        var isPut = request.Method == HttpMethod.Put && query["uploadId"] is null;
        if (isCompletion && _sizeByPartNumber.Values.ToList() is [var first, .., var last] sizes)
        {
            var isValid = first >= 5 << 20 && last <= first && sizes.SkipLast(1).All(size => size == first);
            if (!isValid) return FaultyS3Proxy.Error(HttpStatusCode.BadRequest, "InvalidPart");
        }

        var isOverwrite = (isCompletion || isPut) && !_keys.Add(new Uri(_proxy.Url, request.RequestUri!).AbsolutePath);
        return isOverwrite ? FaultyS3Proxy.Error(HttpStatusCode.Forbidden, "ObjectLockedByBucketPolicy") : null;
    }

    // A service with one object of one part, whose listing has one name per page.
    private async Task<HttpResponseMessage> RespondAsync(HttpRequestMessage request)
    {
        var query = HttpUtility.ParseQueryString(new Uri(_proxy.Url, request.RequestUri!).Query);
        if (FindRejection(request, query) is { } rejection) return rejection;
        switch (request.Method.Method)
        {
            case "POST" when query["uploadId"] is null:
                return Xml("InitiateMultipartUploadResult", "<UploadId>1</UploadId>");
            case "PUT":
                _part = await request.Content!.ReadAsByteArrayAsync(Stop);
                _partSizes.Add(_part.Length);
                if (query["partNumber"] is { } number) _sizeByPartNumber[int.Parse(number)] = _part.Length;
                Assert.Equal(MD5.HashData(_part), request.Content.Headers.ContentMD5);
                return new() { Headers = { ETag = new($"\"{Convert.ToHexStringLower(MD5.HashData(_part))}\"") } };
            case "POST" when _part is not null:
                _stored = _part;
                _part = null;
                return Xml("CompleteMultipartUploadResult", "<Key>a</Key>");
            case "GET" when query["delimiter"] is not null:
                var name = _names[_ignoresPositions ? 0 : _names.IndexOf(query["marker"] ?? "") + 1];
                var entry = name.EndsWith('/') ? $"<CommonPrefixes><Prefix>{name}</Prefix></CommonPrefixes>"
                    : $"<Contents><Key>{name}</Key><Size>1</Size></Contents>";
                return Xml("ListBucketResult", $"<IsTruncated>{(name == _names[^1] ? "false" : "true")}</IsTruncated>"
                    + $"<NextMarker>{name}</NextMarker>{entry}");
            case "HEAD" when _stored is not null:
                return new() { Content = new ByteArrayContent([]) { Headers = { ContentLength = _stored.Length } } };
            case "GET" when _stored is not null:
                var offset = _ignoresPositions ? 0 : (int)(request.Headers.Range?.Ranges.Single().From ?? 0);
                var rest = new ByteArrayContent(_stored[offset..]);
                if (offset > 0) rest.Headers.ContentRange = new(offset, _stored.Length - 1, _stored.Length);
                var status = offset > 0 ? HttpStatusCode.PartialContent : HttpStatusCode.OK;
                return new(status) { Content = rest, Headers = { ETag = new("\"a-1\"") } };
            default:
                return FaultyS3Proxy.Error(HttpStatusCode.NotFound, "NoSuchKey");
        }

        static HttpResponseMessage Xml(string root, string inner) =>
            new() { Content = new StringContent($"<{root}>{inner}</{root}>") };
    }
}
