using System.Globalization;
using System.Text;

namespace ControlPlane.Api.Expressions;

/// <summary>Implements CEL's <c>format()</c>, as in <c>"%s has %d".format(["a", 2])</c>.</summary>
internal static class CelFormatter
{
    private const int PrecisionMax = 20;

    public static object Format(string template, ListValue values)
    {
        var result = new StringBuilder();
        var next = 0;
        for (var i = 0; i < template.Length; i++)
        {
            if (template[i] != '%')
            {
                result.Append(template[i]);
                continue;
            }

            i++;
            if (i < template.Length && template[i] == '%')
            {
                result.Append('%');
                continue;
            }

            var precision = ReadPrecision(template, ref i);
            if (i == template.Length || precision is > PrecisionMax)
            {
                return new CelError($"could not parse formatting clause: use %s, %d, %f, %e, %b, %o, %x or %X, with at"
                    + $" most {PrecisionMax} digits after the point");
            }

            if (next == values.Count) return new CelError($"index {next} out of range");
            var text = Write(template[i], values[next++], precision ?? 6);
            if (text is not string) return text;
            result.Append(text);
            if (StringFunctions.Bounded(result) is CelError tooLong) return tooLong;
        }

        return result.ToString();
    }

    // Returns the precision in "%.3f", or null if there is none.
    private static int? ReadPrecision(string template, ref int i)
    {
        if (i == template.Length || template[i] != '.') return null;
        var precision = 0;
        for (i++; i < template.Length && char.IsAsciiDigit(template[i]); i++)
        {
            precision = Math.Min(PrecisionMax + 1, (precision * 10) + template[i] - '0');
        }

        return precision;
    }

    private static object Write(char clause, object? value, int precision) => (clause, value) switch
    {
        (_, CelError problem) => problem,
        ('s', _) => Show(value),
        ('d', long or ulong) => ConversionFunctions.Show(value),
        ('f', long or ulong or double) =>
            Values.ToDouble(value).ToString("N" + precision, CultureInfo.InvariantCulture),
        ('e', long or ulong or double) => Values.ToDouble(value).ToString(
            $"0.{new string('0', precision)}e+00", CultureInfo.InvariantCulture),
        ('b', bool flag) => flag ? "1" : "0",
        ('b', long or ulong) => InBase(value, 2),
        ('o', long or ulong) => InBase(value, 8),
        ('x', long or ulong) => InBase(value, 16),
        ('X', long or ulong) => InBase(value, 16).ToUpperInvariant(),
        ('x', string text) => Convert.ToHexStringLower(Encoding.UTF8.GetBytes(text)),
        ('X', string text) => Convert.ToHexString(Encoding.UTF8.GetBytes(text)),
        ('x', byte[] bytes) => Convert.ToHexStringLower(bytes),
        ('X', byte[] bytes) => Convert.ToHexString(bytes),
        _ => new CelError($"error during formatting: no such overload for %{clause}"),
    };

    // Convert.ToString prints a negative long as two's complement in these bases.
    private static string InBase(object number, int radix) => number is long signed && signed < 0
        ? "-" + Convert.ToString(unchecked(-signed), radix)
        : Convert.ToString(unchecked((long)Values.ToInteger(number)), radix);

    /// <summary>Formats any value as <c>%s</c> does.</summary>
    public static object Show(object? value)
    {
        if (value is not (ListValue or MapValue)) return value is null ? "null" : ConversionFunctions.Show(value);
        var result = new StringBuilder();
        var isMap = value is MapValue;
        var parts = value is MapValue map
            ? map.Keys.Order(Comparer<object>.Create((one, other) => Values.Compare(one, other) ?? 0))
                .Select(key => (Key: (object?)key, Value: map.TryGet(key, out var member) ? member : null))
            : ((ListValue)value).Items().Select(item => (Key: (object?)null, Value: item));
        result.Append(isMap ? '{' : '[');
        foreach (var (key, member) in parts)
        {
            if (result.Length > 1) result.Append(", ");
            if (isMap) result.Append(ShowElement(key)).Append(':');
            var shown = ShowElement(member);
            if (shown is not string text) return shown;
            result.Append(text);
            if (StringFunctions.Bounded(result) is CelError tooLong) return tooLong;
        }

        return result.Append(isMap ? '}' : ']').ToString();
    }

    // Inside a list or map, values are written as literals.
    private static object ShowElement(object? value) => value switch
    {
        string text => StringFunctions.Quote(text),
        double number => number.ToString("F6", CultureInfo.InvariantCulture),
        TimeSpan => $"duration(\"{Show(value)}\")",
        DateTimeOffset => $"timestamp(\"{Show(value)}\")",
        _ => Show(value),
    };
}
