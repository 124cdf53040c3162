namespace ControlPlane.Dashboard.Live;

/// <summary>The receiving end of a page or a log: an HTTP response, or a stream of <see cref="PageHub"/>.</summary>
/// <param name="WriteAsync">Sends whole lines of JSON. The first call, even without any, starts the response.</param>
/// <param name="Grep">The text for which an app's log is searched, or null.</param>
internal sealed record StreamOutput(
    Func<string, CancellationToken, Task> WriteAsync, string? Grep, bool IsDownload = false)
{
    /// <summary>Log lines are sent in batches of about this size, because the browser lays out each one.</summary>
    public const int BatchCharsMax = 32 * 1024;
}
