using System.Diagnostics;
using System.Globalization;
using System.Net;
using ControlPlane.Benchmarks.Clusters;
using ControlPlane.Harness;

namespace ControlPlane.Benchmarks.Abuse;

/// <summary>
/// A second client that continuously sends small requests, each on a new connection. It runs in its own process, so
/// that its latency reflects the server and not the load generator. This class also samples the server's memory.
/// </summary>
internal sealed class Bystander : IAsyncDisposable
{
    private static readonly TimeSpan ResponseTimeout = TimeSpan.FromMinutes(1);

    private readonly CancellationTokenSource _ending = new();
    private readonly BinaryProcess _client;
    private readonly Task _measuring;
    private int _readLength;
    private long _peakBytes;

    public Bystander(BinaryProcess server, string directory, string url, string pkiDirectory)
    {
        _client = BinaryProcess.Start(
            Environment.ProcessPath!, directory, null, ["abuse", "--ask", url, "--pki", pkiDirectory]);
        _measuring = Task.Run(async () =>
        {
            while (!_ending.IsCancellationRequested)
            {
                if (server.HasExited)
                {
                    throw new InvalidOperationException($"the server exited with {server.ExitCode}: {server.Output}");
                }

                _peakBytes = Math.Max(_peakBytes, server.ResidentBytes());
                await Task.Delay(20);
            }
        });
    }

    /// <summary>Runs the client process, which prints each request's latency in seconds until it is killed.</summary>
    public static async Task<int> RunClientAsync(string url, string pkiDirectory)
    {
        while (true)
        {
            var clock = Stopwatch.StartNew();
            while (!await TryRequestAsync(url, pkiDirectory))
            {
                // Retry on the same clock, so that failures count as latency.
            }

            Console.WriteLine(clock.Elapsed.TotalSeconds.ToString("0.000", CultureInfo.InvariantCulture));
            await Task.Delay(20);
        }
    }

    /// <summary>Waits for the in-flight request, and returns the maximums since the last call.</summary>
    /// <exception cref="TimeoutException">The server no longer serves this client.</exception>
    public async Task<(double SlowestSeconds, long PeakBytes)> CollectAsync()
    {
        var clock = Stopwatch.StartNew();
        for (var known = _client.Output.Length; _client.Output.Length == known; await Task.Delay(20))
        {
            if (clock.Elapsed < ResponseTimeout) continue;
            throw new TimeoutException($"the other client is not served: {_client.Output}");
        }

        var output = _client.Output;
        var slowest = output[_readLength..].Split('\n', StringSplitOptions.RemoveEmptyEntries)
            .Max(line => double.Parse(line, CultureInfo.InvariantCulture));
        var seen = (slowest, _peakBytes);
        _readLength = output.Length;
        _peakBytes = 0;
        return seen;
    }

    public async ValueTask DisposeAsync()
    {
        await _ending.CancelAsync();
        await _client.DisposeAsync();
        await _measuring;
        _ending.Dispose();
    }

    private static async Task<bool> TryRequestAsync(string url, string pkiDirectory)
    {
        using var connection = new ApiConnection(url, pkiDirectory);
        try
        {
            return await connection.GetStatusAsync(
                "/api/v1/namespaces/default", CancellationToken.None) == HttpStatusCode.OK;
        }
        catch (Exception exception) when (exception is OperationCanceledException or HttpRequestException)
        {
            // The connect timeout is one second.
            return false;
        }
    }
}
