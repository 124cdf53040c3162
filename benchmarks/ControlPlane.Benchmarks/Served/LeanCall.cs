using System.Threading.Tasks.Sources;

namespace ControlPlane.Benchmarks.Served;

/// <summary>A reusable awaitable for one client's calls.</summary>
internal sealed class LeanCall : IValueTaskSource
{
    // Continuations run on the reader's thread, so that follow-up requests are batched into one write.
    private ManualResetValueTaskSourceCore<bool> _source;

    public bool HasMessage { get; set; }

    public ValueTask CallAsync(LeanConnection connection, byte[] headers, byte[] message)
    {
        _source.Reset();
        HasMessage = false;
        connection.StartCall(this, headers, message);
        return new ValueTask(this, _source.Version);
    }

    public void Complete(bool succeeded)
    {
        if (succeeded) _source.SetResult(true);
        else _source.SetException(new InvalidOperationException("the server returned an error or no response"));
    }

    void IValueTaskSource.GetResult(short token) => _source.GetResult(token);

    ValueTaskSourceStatus IValueTaskSource.GetStatus(short token) => _source.GetStatus(token);

    void IValueTaskSource.OnCompleted(
        Action<object?> continuation, object? state, short token, ValueTaskSourceOnCompletedFlags flags) =>
        _source.OnCompleted(continuation, state, token, flags);
}
