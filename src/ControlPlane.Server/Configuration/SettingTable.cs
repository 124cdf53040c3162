using System.Net;
using ControlPlane.Api.Quantities;
using ControlPlane.Api.Rules;

namespace ControlPlane.Server.Configuration;

/// <summary>The settings of one command, in help order. Each method adds a row and returns it.</summary>
internal sealed class SettingTable
{
    /// <summary>The flag that names the config file. It is not itself a setting.</summary>
    public const string ConfigFlag = "--config";

    private readonly List<Setting> _rows = [];

    public IReadOnlyList<Setting> Rows => _rows;

    public Setting<T> Add<T>(Setting<T> row)
    {
        _rows.Add(row);
        return row;
    }

    public Setting<T> Add<T>(
        string name, string placeholder, string help, Func<string, T> parser, string? byDefault = null) =>
        Add(new Setting<T>(name, placeholder, help, parser) { Default = byDefault });

    /// <summary>Adds rows of other tables.</summary>
    public IReadOnlyList<Setting> AddAll(IReadOnlyList<Setting> rows)
    {
        _rows.AddRange(rows);
        return rows;
    }

    public Setting<string> Text(string name, string placeholder, string help, string? byDefault = null) =>
        Add(name, placeholder, help, text => text, byDefault);

    /// <param name="choices">The valid values, separated by <c>|</c>.</param>
    public Setting<string> Choice(string name, string choices, string help, string? byDefault = null) =>
        Add(name, choices, help, text => choices.Split('|').Contains(text) ? text
            : throw new FormatException($"expected {choices.Replace("|", " or ")}"), byDefault);

    /// <summary>The flag without a value means true.</summary>
    public Setting<bool> Switch(string name, string help, string byDefault) => Add(name, "true|false", help,
        text => bool.TryParse(text, out var isOn) ? isOn : throw new FormatException("expected true or false"),
        byDefault);

    public Setting<IPEndPoint> Listen(string name, string help, string? byDefault = null) =>
        Add(name, "HOST:PORT", help, Addresses.ParseListenAddress, byDefault);

    public Setting<int> Number(string name, string placeholder, string help, int min, string? byDefault = null) =>
        Add(name, placeholder, help, text => int.TryParse(text, out var number) && number >= min ? number
            : throw new FormatException($"expected an integer from {min} to {int.MaxValue}"), byDefault);

    public Setting<long> Bytes(string name, string help, string? byDefault = null, string min = "1") =>
        Add(name, "BYTES", help, text => InRange(ParseBytes, text, min, null), byDefault);

    public Setting<TimeSpan> Duration(
        string name, string help, string byDefault, string min = "0s", string? max = null) =>
        Add(name, "DURATION", max is null ? help : $"{help} From {min} to {max}.",
            text => InRange(ParseDuration, text, min, max), byDefault);

    private static long ParseBytes(string text) => Quantity.TryParse(text, out var quantity) ? quantity.Value
        : throw new FormatException("not a number of bytes; use a value such as 4Gi, 500Mi or 8000000000");

    private static TimeSpan ParseDuration(string text) =>
        Durations.TryParse(text, out var duration) ? duration : throw new FormatException(Durations.Invalid);

    private static T InRange<T>(Func<string, T> parse, string text, string min, string? max) where T : IComparable<T>
    {
        var value = parse(text);
        if (value.CompareTo(parse(min)) >= 0 && (max is null || value.CompareTo(parse(max)) <= 0)) return value;
        throw new FormatException(
            max is null ? $"too small; use at least {min}" : $"out of range; use a value from {min} to {max}");
    }
}
