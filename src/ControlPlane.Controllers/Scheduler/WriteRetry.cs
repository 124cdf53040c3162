namespace ControlPlane.Controllers.Scheduler;

internal static class WriteRetry
{
    /// <summary>The delay before the scheduler retries a rejected write, for example without quorum.</summary>
    public static readonly TimeSpan Interval = TimeSpan.FromMilliseconds(250);
}
