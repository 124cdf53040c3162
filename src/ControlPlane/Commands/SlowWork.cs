using ControlPlane.Terminals;

namespace ControlPlane.Commands;

/// <summary>Shows progress on standard error for operations that take longer than a second.</summary>
internal static class SlowWork
{
    private static readonly TimeSpan Patience = TimeSpan.FromSeconds(1);

    /// <summary>
    /// Awaits the work. After a second, prints a progress line. On a terminal, the line shows the elapsed time and is
    /// erased when the work completes.
    /// </summary>
    public static async Task<T> ShowAsync<T>(Terminal terminal, string what, Task<T> work, TimeProvider? time = null)
    {
        time ??= TimeProvider.System;
        var started = time.GetTimestamp();
        var hasSpoken = false;
        while (await Task.WhenAny(work, Task.Delay(Patience, time)) != work)
        {
            if (terminal.IsErrorInteractive)
            {
                terminal.Error.Write($"\r{what} ... {time.GetElapsedTime(started).TotalSeconds:F0} s ");
            }
            else if (!hasSpoken) terminal.Error.WriteLine($"{what} ...");
            hasSpoken = true;
        }

        if (hasSpoken && terminal.IsErrorInteractive)
        {
            terminal.Error.Write($"\r{new string(' ', Math.Min(what.Length + 16, terminal.Width - 1))}\r");
        }

        return await work;
    }
}
