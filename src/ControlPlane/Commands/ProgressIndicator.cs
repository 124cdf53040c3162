using ControlPlane.Cli;

namespace ControlPlane.Commands;

/// <summary>Shows progress on standard error for operations that take longer than a second.</summary>
internal static class ProgressIndicator
{
    private static readonly TimeSpan Interval = TimeSpan.FromSeconds(1);

    /// <summary>
    /// Awaits the work. After a second, prints a progress line. On a terminal, the line shows the elapsed time and is
    /// erased when the work completes.
    /// </summary>
    public static async Task<T> ShowAsync<T>(Terminal terminal, string what, Task<T> work, TimeProvider? time = null)
    {
        time ??= TimeProvider.System;
        var started = time.GetTimestamp();
        var hasPrinted = false;
        while (await Task.WhenAny(work, Task.Delay(Interval, time)) != work)
        {
            if (terminal.IsErrorInteractive)
            {
                terminal.Error.Write($"\r{what} ... {time.GetElapsedTime(started).TotalSeconds:F0} s ");
            }
            else if (!hasPrinted) terminal.Error.WriteLine($"{what} ...");
            hasPrinted = true;
        }

        if (hasPrinted && terminal.IsErrorInteractive)
        {
            terminal.Error.Write($"\r{new string(' ', Math.Min(what.Length + 16, terminal.Width - 1))}\r");
        }

        return await work;
    }
}
