using System.IO.Pipelines;
using System.Threading.RateLimiting;
using ControlPlane.IngressProxy.Messages;
using Microsoft.AspNetCore.Http;

namespace ControlPlane.IngressProxy.Upstreams;

/// <summary>The buffered start of a request body of unknown length. Fill it once, then read it.</summary>
internal sealed class BodyStart : IDisposable
{
    private readonly Pipe _pipe = new(new PipeOptions(pauseWriterThreshold: 0, resumeWriterThreshold: 0));
    private RateLimitLease? _permit;

    public BodyStart() => Content = _pipe.Reader.AsStream();

    public Stream Content { get; }

    /// <summary>The length of the whole body, or null if it has not ended within the limits.</summary>
    public int? BodyLength { get; private set; }

    /// <summary>Returns the limiter that all requests of a proxy share.</summary>
    public static ConcurrencyLimiter CreateLimiter() => new(
        new ConcurrencyLimiterOptions { PermitLimit = ProxyLimits.LargeBodiesMax, QueueLimit = int.MaxValue });

    /// <exception cref="BadHttpRequestException">The body is malformed or incomplete.</exception>
    public async Task FillAsync(Stream body, RateLimiter limiter, TimeProvider time)
    {
        using var timeout = new CancellationTokenSource(ProxyLimits.BufferingTimeout, time);
        try
        {
            var length = 0;
            while (BodyLength is null && length <= ProxyLimits.BufferedBodyMaxBytes)
            {
                if (length > ProxyLimits.SmallBodyMaxBytes) _permit ??= await limiter.AcquireAsync(1, timeout.Token);
                var count = await body.ReadAsync(_pipe.Writer.GetMemory(), timeout.Token);
                _pipe.Writer.Advance(count);
                length += count;
                if (count == 0) BodyLength = length;
            }
        }
        catch (OperationCanceledException) when (timeout.IsCancellationRequested)
        {
            // The client may be waiting for the response before it sends more.
        }
        catch (IOException error) when (error is not BadHttpRequestException { StatusCode: 413 })
        {
            throw new BadHttpRequestException("the request body is malformed or incomplete", error);
        }
        finally
        {
            await _pipe.Writer.CompleteAsync();
        }
    }

    public void Dispose()
    {
        Content.Dispose();
        _permit?.Dispose();
    }
}
