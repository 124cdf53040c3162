using System.Globalization;

namespace ControlPlane.Api.Quantities;

/// <summary>Formats sizes for messages and tables.</summary>
public static class ByteSize
{
    /// <summary>Returns a string such as <c>1.5 MiB</c>.</summary>
    public static string Format(long bytes)
    {
        var (divisor, unit) = bytes switch
        {
            >= 1 << 30 => (1 << 30, "GiB"),
            >= 1 << 20 => (1 << 20, "MiB"),
            >= 1 << 10 => (1 << 10, "KiB"),
            _ => (1, "B"),
        };
        return string.Create(CultureInfo.InvariantCulture, $"{(double)bytes / divisor:0.#} {unit}");
    }
}
