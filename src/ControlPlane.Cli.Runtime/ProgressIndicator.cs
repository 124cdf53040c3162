using ControlPlane.Api.Quantities;

namespace ControlPlane.Cli.Runtime;

/// <summary>Shows progress on standard error for operations that take longer than a second.</summary>
internal static class ProgressIndicator
{
    private static readonly TimeSpan Interval = TimeSpan.FromSeconds(1);

    /// <summary>
    /// Awaits the work. After a second, prints a progress line. On a terminal, the line shows the elapsed time and is
    /// erased when the work completes.
    /// </summary>
    /// <param name="bytes">Polled for a progress bar. A total of 0 means that it is unknown.</param>
    public static async Task<T> ShowAsync<T>(Terminal terminal, string what, Task<T> work, TimeProvider? time = null,
        Func<(long Done, long Total)>? bytes = null)
    {
        time ??= TimeProvider.System;
        var started = time.GetTimestamp();
        var width = 0;
        for (var tick = 0; await Task.WhenAny(work, Task.Delay(Interval, time)) != work; tick++)
        {
            var line = $"{what} {(bytes?.Invoke() is ( > 0 and var done, var total) ? BarOf(done, total) : "...")}";
            if (terminal.IsErrorInteractive)
            {
                var seconds = time.GetElapsedTime(started).TotalSeconds;
                line = PrintableText.Escape($"{line} {seconds:F0} s ").PadRight(width);
                width = Math.Min(line.Length, terminal.Width - 1);
                terminal.Error.Write($"\r{line[..width]}");
            }
            else if (tick == 0 || (bytes is not null && tick % 10 == 0)) terminal.Error.WriteLine(line);
        }

        if (width > 0) terminal.Error.Write($"\r{new string(' ', width)}\r");
        return await work;
    }

    private static string BarOf(long done, long total) => total < done ? ByteSize.Format(done)
        : $"[{new string('#', (int)(20 * done / total)),-20}] {ByteSize.Format(done)} of {ByteSize.Format(total)}";
}
