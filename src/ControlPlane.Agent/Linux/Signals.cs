using System.Globalization;

namespace ControlPlane.Agent.Linux;

/// <summary>Signal names and numbers of Linux on x86-64 and arm64.</summary>
internal static class Signals
{
    // As numbered by libc, which reserves the kernel's first two real-time signals.
    private const int RealTimeMin = 34, RealTimeMax = 64;

    // Ordered by signal number, starting at 1.
    private static readonly string[] Names =
    [
        "HUP", "INT", "QUIT", "ILL", "TRAP", "ABRT", "BUS", "FPE", "KILL", "USR1", "SEGV", "USR2", "PIPE", "ALRM",
        "TERM", "STKFLT", "CHLD", "CONT", "STOP", "TSTP", "TTIN", "TTOU", "URG", "XCPU", "XFSZ", "VTALRM", "PROF",
        "WINCH", "IO", "PWR", "SYS",
    ];

    /// <summary>Parses <c>SIGQUIT</c>, <c>quit</c>, <c>3</c>, <c>SIGRTMIN+3</c> or <c>RTMAX-1</c>.</summary>
    /// <returns>The signal number, or null if the string is not a signal.</returns>
    public static int? Parse(string? text)
    {
        var name = (text ?? "").ToUpperInvariant() switch { ['S', 'I', 'G', .. var rest] => rest, var whole => whole };
        var number = name switch
        {
            "IOT" => 6,
            "CLD" => 17,
            "POLL" => 29,
            "RTMIN" => RealTimeMin,
            "RTMAX" => RealTimeMax,
            ['R', 'T', 'M', 'I', 'N', '+', .. var offset] => RealTimeMin + Number(offset),
            ['R', 'T', 'M', 'A', 'X', '-', .. var offset] when Number(offset) <= RealTimeMax - RealTimeMin =>
                RealTimeMax - Number(offset),
            _ => Number(name) ?? Array.IndexOf(Names, name) + 1,
        };
        return number is > 0 and <= RealTimeMax ? number : null;
    }

    private static int? Number(string text) =>
        byte.TryParse(text, NumberStyles.None, CultureInfo.InvariantCulture, out var number) ? number : null;
}
