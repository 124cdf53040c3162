using ControlPlane.Client.Informers;

namespace ControlPlane.Cli.Runtime;

/// <summary>The retry policy of commands that follow objects: they wait out an outage, and report it.</summary>
internal static class CommandWatch
{
    // A user is waiting.
    private static readonly Backoff Retries = Backoff.Connections with { Cap = TimeSpan.FromSeconds(2) };

    /// <param name="isFirstRequest">If true, a failure of the first list ends the command.</param>
    public static ListWatch Create(Terminal terminal, bool isFirstRequest = false)
    {
        var stream = new ListWatch(Retries, TimeProvider.System, Random.Shared);
        (string Message, long? Revision)? reported = null;
        stream.IsRetryable = error => (stream.HasListed || !isFirstRequest) && ListWatch.IsTransient(error);
        stream.OnInterrupted = error =>
        {
            if (error is ApiException { Status.Code: 410 } || reported == (error.Message, stream.Revision)) return;
            reported = (error.Message, stream.Revision);
            terminal.Error.WriteLine($"reconnecting: {error.Message}");
        };
        return stream;
    }
}
