using System.Globalization;
using System.Text;
using ControlPlane.Api.Quantities;

namespace ControlPlane.Api.Expressions;

/// <summary>CEL's type conversion functions.</summary>
internal static class ConversionFunctions
{
    private static readonly UTF8Encoding Utf8 = new(false, throwOnInvalidBytes: false);

    public static IEnumerable<Function> All =>
    [
        Function.Of<object?>("dyn(A) -> dyn", value => value).WithConstantCost(),
        Function.Of<object?>("type(A) -> type", TypeOf).WithConstantCost(),
        Function.Of<bool>("bool(bool) -> bool", value => value),
        Function.Of<string>("bool(string) -> bool", text => text switch
        {
            "true" or "True" or "TRUE" or "t" or "1" => true,
            "false" or "False" or "FALSE" or "f" or "0" => false,
            _ => ConversionError(text, "bool"),
        }),
        Function.Of<long>("int(int) -> int", number => number),
        Function.Of<ulong>("int(uint) -> int", number => OperatorFunctions.Int(number)),
        Function.Of<double>("int(double) -> int", number => Math.Abs(number) < long.MaxValue
            ? (long)number
            : new CelError("integer overflow")),
        Function.Of<string>("int(string) -> int", text => long.TryParse(
            text, NumberStyles.AllowLeadingSign, CultureInfo.InvariantCulture, out var number)
            ? number
            : ConversionError(text, "int")),
        Function.Of<DateTimeOffset>("int(timestamp) -> int", time => time.ToUnixTimeSeconds()),
        Function.Of<ulong>("uint(uint) -> uint", number => number),
        Function.Of<long>("uint(int) -> uint", number => OperatorFunctions.Uint(number)),
        Function.Of<double>("uint(double) -> uint", number => number >= 0 && number < ulong.MaxValue
            ? (ulong)number
            : new CelError("unsigned integer overflow")),
        Function.Of<string>("uint(string) -> uint", text => ulong.TryParse(
            text, NumberStyles.None, CultureInfo.InvariantCulture, out var number)
            ? number
            : ConversionError(text, "uint")),
        Function.Of<object>("double(int) -> double", number => Values.ToDouble(number)),
        Function.Of<object>("double(uint) -> double", number => Values.ToDouble(number)),
        Function.Of<double>("double(double) -> double", number => number),
        Function.Of<string>("double(string) -> double", text => double.TryParse(
            text, NumberStyles.Float, CultureInfo.InvariantCulture, out var number)
            ? number
            : text.ToLowerInvariant() switch
            {
                "inf" or "+inf" => double.PositiveInfinity,
                "-inf" => double.NegativeInfinity,
                _ => ConversionError(text, "double"),
            }),
        Function.Of<byte[]>("bytes(bytes) -> bytes", bytes => bytes),
        Function.Of<string>("bytes(string) -> bytes", text => Utf8.GetBytes(text)),
        Function.Of<TimeSpan>("duration(duration) -> duration", duration => duration),
        Function.Of<string>("duration(string) -> duration", text =>
            GoDuration.TryParse(text, out var duration) ? duration : ConversionError(text, "duration")),
        Function.Of<DateTimeOffset>("timestamp(timestamp) -> timestamp", time => time),
        Function.Of<string>("timestamp(string) -> timestamp", text =>
            CelTimeFormat.TryReadTimestamp(text, out var time) ? time : ConversionError(text, "timestamp")),
        Function.Of<long>("timestamp(int) -> timestamp", seconds => seconds is >= -62_135_596_800 and <= 253_402_300_799
            ? DateTimeOffset.FromUnixTimeSeconds(seconds)
            : new CelError("timestamp overflow")),
        .. new[]
        {
            "string", "bool", "int", "uint", "double", "duration", "timestamp", "bytes", "ip", "cidr",
        }.Select(type => Function.Of<object>($"string({type}) -> string", Show)),
        Function.Of<object>("string(quantity) -> string", Show).Legacy("use the string that it was parsed from"),
    ];

    private static CelError ConversionError(string text, string type) =>
        new($"type conversion error from string to {type}: '{Documents.Excerpt.Of(text, 60)}'");

    /// <summary>Converts a value as <c>string()</c> does.</summary>
    public static object Show(object value) => value switch
    {
        bool flag => flag ? "true" : "false",
        double number => ShowDouble(number),
        TimeSpan duration => CelTimeFormat.Write(duration),
        DateTimeOffset time => CelTimeFormat.Write(time),
        byte[] bytes => Utf8.GetString(bytes) is var text && text.Contains('\uFFFD')
            ? new CelError("invalid UTF-8 in bytes, cannot convert to string")
            : text,
        Quantity quantity => quantity.ToString(),
        Rules.NetworkAddress address => address.ToText(),
        Rules.NetworkRange range => $"{range.Address.ToText()}/{range.PrefixLength}",
        _ => Convert.ToString(value, CultureInfo.InvariantCulture) ?? "",
    };

    // Matches Go's %g: the shortest round-trip digits, with an exponent from 1e6 up and below 1e-4.
    private static string ShowDouble(double number)
    {
        if (double.IsNaN(number)) return "NaN";
        if (double.IsInfinity(number)) return number > 0 ? "+Inf" : "-Inf";
        var shortest = Math.Abs(number).ToString(CultureInfo.InvariantCulture);
        var sign = double.IsNegative(number) ? "-" : "";
        if (Math.Abs(number) is 0 or (>= 1e-4 and < 1e6)) return sign + shortest;
        if (shortest.Contains('E')) return sign + shortest.ToLowerInvariant();

        // .NET also uses an exponent below 1e-4, but for large numbers only from 1e15 up.
        var exponent = shortest.Split('.')[0].Length - 1;
        var digits = shortest.Replace(".", "", StringComparison.Ordinal).TrimEnd('0');
        var mantissa = digits.Length > 1 ? digits.Insert(1, ".") : digits;
        return string.Create(CultureInfo.InvariantCulture, $"{sign}{mantissa}e+{exponent:00}");
    }

    private static object TypeOf(object? value) => Values.KindOf(value) switch
    {
        CelKind.List => CelType.List(CelType.Dyn),
        CelKind.Map => CelType.Map(CelType.Dyn, CelType.Dyn),
        CelKind.Optional => CelType.Optional(CelType.Dyn),
        var kind => CelType.Of(kind),
    };
}
