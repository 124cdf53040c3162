using System.Net;
using System.Security.Cryptography;
using Amazon.Runtime;
using Amazon.S3;
using Amazon.S3.Model;
using ControlPlane.Client.Http;

namespace ControlPlane.Backups.Storage;

/// <summary>Stores backups in S3 or a compatible service.</summary>
internal sealed class S3Storage : IBackupStorage
{
    private const int PartBytesMin = 16 << 20, PartBytesMax = 1 << 30, PartsMax = 10_000;
    private const int SingleRequestBytesMax = 64 << 10;

    private readonly S3Location _location;
    private readonly S3Timeouts _timeouts;
    private readonly S3Requests _requests;
    private readonly AmazonS3Client _client;

    public S3Storage(S3Location location, S3Timeouts? timeouts = null)
    {
        // Everything is explicit, so the SDK has no reason to query an instance metadata service. This makes sure.
        Environment.SetEnvironmentVariable("AWS_EC2_METADATA_DISABLED", "true");
        _location = location;
        _timeouts = timeouts ?? S3Timeouts.Default;
        _requests = new(location, _timeouts);
        AWSCredentials credentials = location.SessionToken is { } token
            ? new SessionAWSCredentials(location.AccessKey, location.SecretKey, token)
            : new BasicAWSCredentials(location.AccessKey, location.SecretKey);
        _client = new(credentials, new AmazonS3Config
        {
            ServiceURL = location.Endpoint.AbsoluteUri,
            AuthenticationRegion = location.Region,
            DefaultConfigurationMode = DefaultConfigurationMode.Standard,
            ForcePathStyle = true,
            HttpClientFactory = new ClientFactory(),

            // S3Requests has the timeouts and the retries.
            Timeout = TimeSpan.FromHours(1),
            MaxErrorRetry = 0,

            // Many compatible services lack the newer checksums. The signature covers each part's SHA-256 anyway.
            RequestChecksumCalculation = RequestChecksumCalculation.WHEN_REQUIRED,
            ResponseChecksumValidation = ResponseChecksumValidation.WHEN_REQUIRED,
        });
    }

    private string Bucket => _location.Bucket;

    /// <summary>Estimates the size of an upload. Called once the upload has filled its first part.</summary>
    public Func<long>? ExpectedBytes { get; init; }

    /// <summary>
    /// S3 allows 10,000 parts, and R2 requires that all but the last have one size. The result leaves room for twice
    /// the estimate.
    /// </summary>
    public static int PartBytesFor(long expectedBytes) =>
        (int)Math.Clamp(expectedBytes / (PartsMax / 2), PartBytesMin, PartBytesMax);

    public async Task WriteAsync(string name, Stream content, CancellationToken stop)
    {
        var key = _location.Prefix + name;
        if (content is MemoryStream { Length: <= SingleRequestBytesMax } small)
        {
            await PutAsync(key, small.ToArray(), stop);
            return;
        }

        var upload = await _requests.SendAsync(token => _client.InitiateMultipartUploadAsync(Bucket, key, token), stop);
        try
        {
            var part = new byte[PartBytesMin];
            var size = await FillAsync(part);
            if (size == part.Length && PartBytesFor(ExpectedBytes?.Invoke() ?? 0) is > PartBytesMin and var partBytes)
            {
                Array.Resize(ref part, partBytes);
                size += await FillAsync(part.AsMemory(size));
            }

            var parts = new List<PartETag>();
            var totalBytes = 0L;
            for (; size > 0; size = await FillAsync(part))
            {
                if (parts.Count == PartsMax) throw new IOException($"{_location}: {name} exceeds {PartsMax} parts");
                parts.Add(await UploadAsync(key, upload.UploadId, parts.Count + 1, new(part, 0, size), stop));
                totalBytes += size;
            }

            await CompleteAsync(key, upload.UploadId, parts, totalBytes, stop);
        }
        catch
        {
            using var timeout = new CancellationTokenSource(TimeSpan.FromSeconds(5));
            Task abort = _client.AbortMultipartUploadAsync(Bucket, key, upload.UploadId, timeout.Token);
            await abort.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            throw;
        }

        ValueTask<int> FillAsync(Memory<byte> buffer) =>
            content.ReadAtLeastAsync(buffer, buffer.Length, throwOnEndOfStream: false, stop);
    }

    public async Task<(Stream Content, long SizeBytes)> ReadAsync(string name, CancellationToken stop)
    {
        var key = _location.Prefix + name;
        var first = await _requests.SendAsync(token => _client.GetObjectAsync(Bucket, key, token), stop);
        return (new S3Download(first, RequestFromAsync, _timeouts), first.ContentLength);

        async Task<GetObjectResponse> RequestFromAsync(long offset, CancellationToken reading)
        {
            var request = new GetObjectRequest
            {
                BucketName = Bucket,
                Key = key,
                EtagToMatch = first.ETag,
                ByteRange = new($"bytes={offset}-"),
            };
            var rest = await _requests.SendAsync(token => _client.GetObjectAsync(request, token), reading);
            if (offset == 0 || rest.ContentRange?.StartsWith($"bytes {offset}-") == true) return rest;
            rest.Dispose();
            throw new IOException($"{_location}: the download of {name} was cut, and the service cannot resume it");
        }
    }

    public async Task<List<(string Name, long SizeBytes)>> ListAsync(CancellationToken stop)
    {
        var objects = (await ListPagesAsync(stop)).SelectMany(page => page.S3Objects ?? []);
        return [.. objects.Select(file => (file.Key[_location.Prefix.Length..], file.Size ?? 0)).Distinct()];
    }

    public async Task<List<string>> ListDirectoriesAsync(CancellationToken stop)
    {
        var prefixes = (await ListPagesAsync(stop)).SelectMany(page => page.CommonPrefixes ?? []);
        return [.. prefixes.Select(prefix => prefix[_location.Prefix.Length..].TrimEnd('/')).Distinct()];
    }

    public Task DeleteAsync(string name, CancellationToken stop) =>
        _requests.SendAsync(token => _client.DeleteObjectAsync(Bucket, _location.Prefix + name, token), stop);

    public void Dispose() => _client.Dispose();

    // Version 1 of the listing, because every service has it, and some respond to version 2 as if it were version 1.
    private async Task<List<ListObjectsResponse>> ListPagesAsync(CancellationToken stop)
    {
        var request = new ListObjectsRequest { BucketName = Bucket, Prefix = _location.Prefix, Delimiter = "/" };
        var pages = new List<ListObjectsResponse>();
        var markers = new HashSet<string>();
        while (true)
        {
            var page = await _requests.SendAsync(token => _client.ListObjectsAsync(request, token), stop);
            pages.Add(page);
            if (page.IsTruncated != true) return pages;
            var last = page.S3Objects?.LastOrDefault()?.Key ?? page.CommonPrefixes?.LastOrDefault();
            request.Marker = page.NextMarker is [_, ..] next ? next : last;
            if (request.Marker is not null && markers.Add(request.Marker)) continue;
            throw new IOException($"{_location}: the listing is truncated and does not continue; check the service");
        }
    }

    private Task PutAsync(string key, byte[] content, CancellationToken stop) =>
        _requests.SendAsync(token => _client.PutObjectAsync(new PutObjectRequest
        {
            BucketName = Bucket,
            Key = key,
            InputStream = new MemoryStream(content),
            MD5Digest = Convert.ToBase64String(MD5.HashData(content)),
            UseChunkEncoding = false,
        }, token), stop);

    private async Task<PartETag> UploadAsync(
        string key, string uploadId, int number, ArraySegment<byte> part, CancellationToken stop)
    {
        // A bucket with Object Lock rejects a part without it.
        var md5 = Convert.ToBase64String(MD5.HashData(part));
        var response = await _requests.SendAsync(token => _client.UploadPartAsync(new UploadPartRequest
        {
            BucketName = Bucket,
            Key = key,
            UploadId = uploadId,
            PartNumber = number,
            InputStream = new MemoryStream(part.Array!, part.Offset, part.Count),
            MD5Digest = md5,
            UseChunkEncoding = false,
        }, token), stop);
        return new(number, response.ETag);
    }

    private async Task CompleteAsync(
        string key, string uploadId, List<PartETag> parts, long sizeBytes, CancellationToken stop)
    {
        try
        {
            await _requests.SendAsync(token => _client.CompleteMultipartUploadAsync(
                new() { BucketName = Bucket, Key = key, UploadId = uploadId, PartETags = parts }, token), stop);
        }
        catch (IOException failure)
            when (failure.InnerException is AmazonServiceException { StatusCode: HttpStatusCode.NotFound })
        {
            // An attempt whose response was lost may have completed the upload.
            var stored = await _requests.SendAsync(token => _client.GetObjectMetadataAsync(Bucket, key, token), stop);
            if (stored.ContentLength != sizeBytes) throw;
        }
    }

    // The SDK's own handler would find no system roots (ADR 198).
    private sealed class ClientFactory : HttpClientFactory
    {
        public override HttpClient CreateHttpClient(IClientConfig clientConfig)
        {
            var trust = ClientTls.TrustingSystemRoots();
            trust.RemoteCertificateValidationCallback = ServerValidation.DownloadMissingIssuers;
            var handler = HttpHandlers.Create(trust, ProxyPolicy.FromEnvironment);
            return new HttpClient(handler) { Timeout = clientConfig.Timeout ?? Timeout.InfiniteTimeSpan };
        }
    }
}
