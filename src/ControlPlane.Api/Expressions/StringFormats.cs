using System.Globalization;
using System.Text;
using System.Text.RegularExpressions;
using ControlPlane.Api.Rules;

namespace ControlPlane.Api.Expressions;

/// <summary>
/// Validates the string formats of schemas and of CEL's format library as kube-apiserver does. An unknown format
/// accepts every string.
/// </summary>
internal static partial class StringFormats
{
    public static bool IsValid(string text, string format) => format switch
    {
        "date-time" or "datetime" => text.Length > 10 && IsDate(text[..10]) && Time().IsMatch(text.AsSpan(10)),
        "date" => IsDate(text),
        "duration" => CelTimeFormat.TryReadSchemaDuration(text, out _),
        "ipv4" => text.Contains('.') && NetworkAddress.Read(text) is not null,
        "ipv6" => text.Contains(':') && NetworkAddress.TryParse(text, out _),
        "cidr" => NetworkRange.Read(text) is not null,
        "uri" => text == "*" || WebUrl.TryParse(text) is not null,
        "email" => Email().IsMatch(text),
        "hostname" => IsHostname(text),
        "uuid" => Uuid().IsMatch(text),
        "uuid3" or "uuid4" or "uuid5" => Uuid().Match(text) is { Success: true } uuid
            && uuid.Groups[1].Value[0] == format[^1] && (format == "uuid3" || "89abAB".Contains(uuid.Groups[2].Value)),
        "byte" => text.Length > 0 && !text.AsSpan().ContainsAny(" \t\r\n") && Convert.TryFromBase64String(
            text, new byte[text.Length], out _),
        "mac" => Mac().IsMatch(text),
        "hexcolor" => HexColor().IsMatch(text),
        "rgbcolor" => RgbColor().IsMatch(text),
        "bsonobjectid" => text.Length == 24 && text.All(char.IsAsciiHexDigit),
        "isbn" => IsIsbn10(text) || IsIsbn13(text),
        "isbn10" => IsIsbn10(text),
        "isbn13" => IsIsbn13(text),
        "creditcard" => IsCreditCard(string.Concat(text.Where(char.IsAsciiDigit))),
        "ssn" => Ssn().IsMatch(text),
        _ => true,
    };

    // Go accepts year 0, which is a leap year like 2000.
    private static bool IsDate(string text) => DateOnly.TryParseExact(
        text.StartsWith("0000", StringComparison.Ordinal) ? "2" + text[1..] : text,
        "yyyy-MM-dd", CultureInfo.InvariantCulture, DateTimeStyles.None, out _);

    // A single-label name may have a hyphen only as its second character. The last of several labels must be all
    // letters.
    private static bool IsHostname(string text)
    {
        if (Encoding.UTF8.GetByteCount(text) > 255) return false;
        var labels = text.Split('.');
        if (labels.Any(label => Encoding.UTF8.GetByteCount(label) > 63)) return false;
        return labels is [var only]
            ? SingleLabel().IsMatch(only)
            : labels[..^1].All(Label().IsMatch) && labels[^1].Length > 1 && labels[^1].All(char.IsLetter);
    }

    private static string WithoutSeparators(string text) =>
        string.Concat(text.Where(letter => letter != '-' && !char.IsWhiteSpace(letter)));

    private static bool IsIsbn10(string text) => WithoutSeparators(text) is { Length: 10 } digits
        && digits[..9].All(char.IsAsciiDigit) && digits[9] is 'X' or (>= '0' and <= '9')
        && digits.Select((digit, index) => (index + 1) * (digit == 'X' ? 10 : digit - '0')).Sum() % 11 == 0;

    private static bool IsIsbn13(string text) => WithoutSeparators(text) is { Length: 13 } digits
        && digits.All(char.IsAsciiDigit)
        && digits.Select((digit, index) => (index % 2 == 0 ? 1 : 3) * (digit - '0')).Sum() % 10 == 0;

    // Checks the issuer prefix and the Luhn checksum.
    private static bool IsCreditCard(string digits) => CardNumber().IsMatch(digits)
        && digits.Reverse().Select((digit, index) => (digit - '0') * (1 + (index % 2)))
            .Sum(value => (value / 10) + (value % 10)) % 10 == 0;

    [GeneratedRegex(@"^[Tt]([01][0-9]|2[0-3]):[0-5][0-9]:[0-5][0-9]([.,][0-9]+)?([Zz]|[+-][0-9]{2}:[0-9]{2})\z")]
    private static partial Regex Time();

    private const string Atoms = @"(?>[^\s()<>\[\]:;@\\,."" ]+)(?:\.(?>[^\s()<>\[\]:;@\\,."" ]+))*";

    private const string Mailbox = $@"(?:{Atoms}|""(?:[^""\\]|\\.)+"")@{Atoms}";

    [GeneratedRegex($@"^(?>\s*)(?:{Mailbox}|(?>[^<>@]*)<{Mailbox}>)\s*\z")]
    private static partial Regex Email();

    [GeneratedRegex(@"^[0-9\p{L}\p{S}]-?[0-9\p{L}\p{S}]*\z")]
    private static partial Regex SingleLabel();

    [GeneratedRegex(@"^(?!-)[-0-9\p{L}\p{S}]+(?<!-)\z")]
    private static partial Regex Label();

    [GeneratedRegex(@"^(?i)[0-9a-f]{8}-?[0-9a-f]{4}-?([0-9a-f])[0-9a-f]{3}-?([0-9a-f])[0-9a-f]{3}-?[0-9a-f]{12}\z")]
    private static partial Regex Uuid();

    // 6, 8 or 20 bytes.
    [GeneratedRegex(@"^(?i)(?:[0-9a-f]{2}(?=([:-]))(?:(?:\1[0-9a-f]{2}){5}|(?:\1[0-9a-f]{2}){7}|(?:\1[0-9a-f]{2}){19})"
        + @"|[0-9a-f]{4}(?:(?:\.[0-9a-f]{4}){2,3}|(?:\.[0-9a-f]{4}){9}))\z")]
    private static partial Regex Mac();

    [GeneratedRegex(@"^#?(?:[0-9a-fA-F]{3}){1,2}\z")]
    private static partial Regex HexColor();

    private const string Channel = @"\s*(?:[1-9]?[0-9]|1[0-9]{2}|2[0-4][0-9]|25[0-5])\s*";

    [GeneratedRegex($@"^rgb\({Channel},{Channel},{Channel}\)\z")]
    private static partial Regex RgbColor();

    [GeneratedRegex(@"^(?:4[0-9]{12}(?:[0-9]{3})?|(?:5[1-5]|65|35)[0-9]{14}|6011[0-9]{12}|3[47][0-9]{13}"
        + @"|3(?:0[0-5]|[68][0-9])[0-9]{11}|(?:2131|1800)[0-9]{11})\z")]
    private static partial Regex CardNumber();

    [GeneratedRegex(@"^[0-9]{3}[- ][0-9]{2}[- ][0-9]{4}\z")]
    private static partial Regex Ssn();
}
