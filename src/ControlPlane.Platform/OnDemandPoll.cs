using System.Threading.Channels;

namespace ControlPlane.Platform;

/// <summary>A poll that sets no timer while it has nothing to look at.</summary>
internal sealed class OnDemandPoll(TimeProvider time)
{
    // Not a Signal: the loop continues on the caller's thread, so that its timer is set when Wake returns.
    private readonly Channel<bool> _wakes = Channel.CreateBounded<bool>(new BoundedChannelOptions(1)
    {
        FullMode = BoundedChannelFullMode.DropWrite,
        AllowSynchronousContinuations = true,
    });

    /// <summary>Call it after adding work. Thread-safe.</summary>
    public void Wake() => _wakes.Writer.TryWrite(true);

    /// <summary>Repeats a round while there is work, and waits for the interval before each one.</summary>
    public async Task RunAsync(TimeSpan interval, Func<bool> hasWork, Action round, CancellationToken cancellationToken)
    {
        while (true)
        {
            while (!hasWork()) await _wakes.Reader.ReadAsync(cancellationToken);
            await time.WaitForRoundAsync(interval, cancellationToken);
            round();
        }
    }
}
