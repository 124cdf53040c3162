using System.Net;
using Amazon.Runtime;

namespace ControlPlane.Backups.Storage;

/// <summary>How long requests to S3 are waited for and repeated.</summary>
/// <param name="Timeout">The first timeout of a request, and the time for which a download may be silent.</param>
/// <param name="RetryPeriod">How long after its first failure a request is still repeated.</param>
internal sealed record S3Timeouts(TimeSpan Timeout, TimeSpan RetryPeriod, Backoff Backoff)
{
    public static readonly S3Timeouts Default =
        new(TimeSpan.FromSeconds(30), TimeSpan.FromMinutes(10), Backoff.Connections);
}

/// <summary>Repeats the requests of one <see cref="S3Storage"/> that are throttled, cut or stalled.</summary>
internal sealed class S3Requests(S3Location location, S3Timeouts timeouts)
{
    // Doubles with each timeout and stays there, so that a slow link needs only a few attempts in all.
    private int _timeoutFactor = 1;
    private bool _hasConnected;

    /// <param name="send">Called once for each attempt.</param>
    /// <exception cref="IOException">The request was rejected, or kept failing.</exception>
    public async Task<T> SendAsync<T>(Func<CancellationToken, Task<T>> send, CancellationToken stop)
    {
        var time = TimeProvider.System;
        long? failedAt = null;
        for (var failures = 1; ; failures++)
        {
            using var attempt = CancellationTokenSource.CreateLinkedTokenSource(stop);
            attempt.CancelAfter(timeouts.Timeout * _timeoutFactor);
            try
            {
                var response = await send(attempt.Token);
                _hasConnected = true;
                return response;
            }
            catch (Exception failure) when (failure is AmazonServiceException or AmazonClientException
                or HttpRequestException or TimeoutException or IOException or OperationCanceledException)
            {
                stop.ThrowIfCancellationRequested();
                var isTimeout = attempt.IsCancellationRequested || failure is TimeoutException;
                if (isTimeout) _timeoutFactor = Math.Min(16, 2 * _timeoutFactor);
                failedAt ??= time.GetTimestamp();
                var period = _hasConnected || !isTimeout ? timeouts.RetryPeriod : timeouts.Timeout;
                if (!(isTimeout || IsTransient(failure)) || time.GetElapsedTime(failedAt.Value) > period)
                {
                    var reason = isTimeout ? "no response" : ReasonOf(failure).TrimEnd('.');
                    throw new IOException($"{location}: {reason}; check the location and the AWS_* variables", failure);
                }
            }

            await Task.Delay(timeouts.Backoff.After(failures, Random.Shared.NextDouble()), time, stop);
        }
    }

    private static string ReasonOf(Exception failure) =>
        failure is HttpRequestException { HttpRequestError: HttpRequestError.SecureConnectionError }
            ? failure.GetBaseException().Message
            : failure.Message;

    // An endpoint that was never reached is more likely a typo than an outage, and is reported at once.
    private bool IsTransient(Exception failure) => failure switch
    {
        AmazonServiceException { StatusCode: HttpStatusCode.NotImplemented } => false,
        AmazonServiceException { StatusCode: >= HttpStatusCode.BadRequest } rejection =>
            (int)rejection.StatusCode is >= 500 or 408 or 429 || rejection.ErrorCode is "RequestTimeout" or "SlowDown",
        HttpRequestException
        {
            HttpRequestError: HttpRequestError.NameResolutionError or HttpRequestError.ConnectionError
                or HttpRequestError.SecureConnectionError or HttpRequestError.ProxyTunnelError,
        } => _hasConnected,
        HttpRequestException or IOException => true,
        { InnerException: { } inner } => IsTransient(inner),
        _ => _hasConnected,
    };
}
