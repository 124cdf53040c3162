using Amazon.Runtime;
using Amazon.S3;
using Amazon.S3.Model;

namespace ControlPlane.Server.Backups;

/// <summary>Stores backups in S3 or a compatible service.</summary>
internal sealed class S3Storage : IBackupStorage
{
    // S3 allows 10,000 parts, so a backup may have 156 GiB.
    private const int PartBytes = 16 << 20;

    private readonly S3Location _location;
    private readonly AmazonS3Client _client;

    public S3Storage(S3Location location)
    {
        // Everything is explicit, so the SDK has no reason to query an instance metadata service. This makes sure.
        Environment.SetEnvironmentVariable("AWS_EC2_METADATA_DISABLED", "true");
        _location = location;
        AWSCredentials credentials = location.SessionToken is { } token
            ? new SessionAWSCredentials(location.AccessKey, location.SecretKey, token)
            : new BasicAWSCredentials(location.AccessKey, location.SecretKey);
        _client = new(credentials, new AmazonS3Config
        {
            ServiceURL = location.Endpoint.AbsoluteUri,
            AuthenticationRegion = location.Region,
            DefaultConfigurationMode = DefaultConfigurationMode.Standard,
            ForcePathStyle = true,
            Timeout = TimeSpan.FromMinutes(5),

            // Many compatible services lack the newer checksums. The signature covers each part's SHA-256 anyway.
            RequestChecksumCalculation = RequestChecksumCalculation.WHEN_REQUIRED,
            ResponseChecksumValidation = ResponseChecksumValidation.WHEN_REQUIRED,
        });
    }

    private string Bucket => _location.Bucket;

    public async Task WriteAsync(string name, Stream content, CancellationToken stop)
    {
        var key = _location.Prefix + name;
        var id = (await ExplainAsync(_client.InitiateMultipartUploadAsync(Bucket, key, stop))).UploadId;
        try
        {
            var part = new byte[PartBytes];
            var parts = new List<PartETag>();
            while (await content.ReadAtLeastAsync(part, PartBytes, throwOnEndOfStream: false, stop) is > 0 and var size)
            {
                var request = new UploadPartRequest
                {
                    BucketName = Bucket,
                    Key = key,
                    UploadId = id,
                    PartNumber = parts.Count + 1,
                    InputStream = new MemoryStream(part, 0, size),
                    UseChunkEncoding = false,
                };
                parts.Add(new(parts.Count + 1, (await ExplainAsync(_client.UploadPartAsync(request, stop))).ETag));
            }

            await ExplainAsync(_client.CompleteMultipartUploadAsync(
                new() { BucketName = Bucket, Key = key, UploadId = id, PartETags = parts }, stop));
        }
        catch
        {
            using var timeout = new CancellationTokenSource(TimeSpan.FromSeconds(5));
            Task abort = _client.AbortMultipartUploadAsync(Bucket, key, id, timeout.Token);
            await abort.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            throw;
        }
    }

    public async Task<(Stream Content, long SizeBytes)> ReadAsync(string name, CancellationToken stop)
    {
        var response = await ExplainAsync(_client.GetObjectAsync(Bucket, _location.Prefix + name, stop));
        return (response.ResponseStream, response.ContentLength);
    }

    public async Task<List<(string Name, long SizeBytes)>> ListAsync(CancellationToken stop)
    {
        var request = new ListObjectsV2Request { BucketName = Bucket, Prefix = _location.Prefix, Delimiter = "/" };
        var files = new List<(string, long)>();
        while (true)
        {
            var page = await ExplainAsync(_client.ListObjectsV2Async(request, stop));
            files.AddRange((page.S3Objects ?? []).Select(file => (file.Key[request.Prefix.Length..], file.Size ?? 0)));
            if (page.IsTruncated != true) return files;
            request.ContinuationToken = page.NextContinuationToken;
        }
    }

    public Task DeleteAsync(string name, CancellationToken stop) =>
        ExplainAsync(_client.DeleteObjectAsync(Bucket, _location.Prefix + name, stop));

    public void Dispose() => _client.Dispose();

    private async Task<T> ExplainAsync<T>(Task<T> request)
    {
        try
        {
            return await request;
        }
        catch (Exception failure) when (
            failure is AmazonServiceException or AmazonClientException or HttpRequestException or TimeoutException)
        {
            throw new IOException(
                $"{_location}: {failure.Message.TrimEnd('.')}; check the location and the AWS_* variables", failure);
        }
    }
}
