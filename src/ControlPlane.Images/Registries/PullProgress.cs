using System.Globalization;

namespace ControlPlane.Images.Registries;

/// <summary>The progress of a pull, for events. Thread-safe.</summary>
internal sealed class PullProgress
{
    private long _expectedBytes;
    private long _receivedBytes;
    private volatile string? _retrying;

    public long ReceivedBytes => Volatile.Read(ref _receivedBytes);

    /// <summary>Resets the progress and sets the total number of bytes to download.</summary>
    public void Expect(long sizeBytes)
    {
        Volatile.Write(ref _expectedBytes, sizeBytes);
        Volatile.Write(ref _receivedBytes, 0);
    }

    public void AddReceived(long sizeBytes)
    {
        Interlocked.Add(ref _receivedBytes, sizeBytes);
        _retrying = null;
    }

    public void RecordRetry(string reason) => _retrying = reason;

    public override string ToString()
    {
        const double mebibyte = 1 << 20;
        var received = Volatile.Read(ref _receivedBytes);
        var expected = Volatile.Read(ref _expectedBytes);
        var state = expected == 0 ? "resolving the manifest" : string.Create(
            CultureInfo.InvariantCulture, $"{received / mebibyte:0.0} of {expected / mebibyte:0.0} MiB downloaded");
        return _retrying is { } reason ? $"{state}; retrying after: {reason}" : state;
    }
}
