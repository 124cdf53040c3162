using ControlPlane.Client.Logging;
using Microsoft.Extensions.Logging;

namespace ControlPlane.Server.Configuration;

/// <summary>The log flags of <c>server</c>, <c>agent</c> and <c>dev</c>.</summary>
internal static class LogSettings
{
    private static readonly SettingTable Table = new();

    private static readonly Setting<LogLevel> Level = Table.Add(
        "log-level", "debug|info|warning|error", "Lowest level to log. `debug` logs every API request.", ParseLevel,
        byDefault: "info");

    private static readonly Setting<string> Format = Table.Choice(
        "log-format", "text|json", "Format of log lines.", byDefault: "text");

    public static IReadOnlyList<Setting> Rows => Table.Rows;

    public static ConsoleLog Open(TextWriter writer, string component, Settings given) =>
        new(writer) { Component = component, Level = given.Get(Level), IsJson = given.Get(Format) == "json" };

    private static LogLevel ParseLevel(string text) => text switch
    {
        "debug" => LogLevel.Debug,
        "info" => LogLevel.Information,
        "warning" or "warn" => LogLevel.Warning,
        "error" => LogLevel.Error,
        _ => throw new FormatException("expected debug, info, warning or error"),
    };
}
