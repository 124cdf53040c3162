using System.Globalization;

namespace ControlPlane.Api.Documents;

/// <summary>
/// Formats and parses the API's RFC 3339 timestamps: UTC with whole seconds (<c>2026-01-02T03:04:05Z</c>), or with six
/// fractional digits for <c>MicroTime</c>.
/// </summary>
public static class Timestamps
{
    private const string MicroFormat = "yyyy-MM-dd'T'HH:mm:ss.ffffff'Z'";

    private const string NanoFormat = "yyyy-MM-dd'T'HH:mm:ss.fffffff'00Z'";
    private const string LocalFormat = "yyyy-MM-dd'T'HH:mm:sszzz";

    private static readonly string[] Accepted =
        ["yyyy-MM-dd'T'HH:mm:ss.FFFFFFF'Z'", "yyyy-MM-dd'T'HH:mm:ss.FFFFFFFzzz"];

    /// <summary>Formats a time, truncated to seconds.</summary>
    public static string Format(DateTimeOffset time) =>
        string.Create(CultureInfo.InvariantCulture, $"{time.UtcDateTime:s}Z");

    /// <summary>Formats a time, truncated to microseconds.</summary>
    public static string FormatMicro(DateTimeOffset time) =>
        time.UtcDateTime.ToString(MicroFormat, CultureInfo.InvariantCulture);

    /// <summary>
    /// Formats a time with nine fractional digits, as in container logs. The last two are always zero.
    /// </summary>
    public static string FormatNano(DateTimeOffset time) =>
        time.UtcDateTime.ToString(NanoFormat, CultureInfo.InvariantCulture);

    /// <summary>Formats a time with its UTC offset, such as <c>2026-03-29T03:00:00+02:00</c>.</summary>
    public static string FormatLocal(DateTimeOffset time) =>
        time.Offset == TimeSpan.Zero ? Format(time) : time.ToString(LocalFormat, CultureInfo.InvariantCulture);

    /// <summary>Parses an RFC 3339 time with any offset and up to nine fractional digits, truncated to seven.</summary>
    public static bool TryParse(string? text, out DateTimeOffset time)
    {
        text ??= "";
        // Fast path for our own format: pad it to the round-trip format, for which .NET has an optimized parser.
        if (text is { Length: 20 } and [.., 'Z'] && DateTimeOffset.TryParseExact(
            [.. text.AsSpan(0, 19), .. ".0000000Z".AsSpan()], "O", CultureInfo.InvariantCulture, default, out time))
        {
            return true;
        }

        var point = text.IndexOf('.');
        if (point >= 0)
        {
            // .NET has 100 ns resolution, so drop the extra digits.
            var end = point + 1;
            while (end < text.Length && char.IsAsciiDigit(text[end])) end++;
            if (end - point - 1 is 0 or > 9)
            {
                time = default;
                return false;
            }

            if (end - point - 1 > 7) text = text.Remove(point + 8, end - point - 8);
        }

        return DateTimeOffset.TryParseExact(text, Accepted, CultureInfo.InvariantCulture,
            DateTimeStyles.AssumeUniversal | DateTimeStyles.AdjustToUniversal, out time);
    }

    internal static string Example(bool isMicro) => isMicro ? "2006-01-02T15:04:05.000000Z" : "2006-01-02T15:04:05Z";
}
