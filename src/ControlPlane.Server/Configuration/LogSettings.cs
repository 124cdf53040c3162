using ControlPlane.Client.Logging;
using ControlPlane.Server.Messages;
using Microsoft.Extensions.Logging;

namespace ControlPlane.Server.Configuration;

/// <summary>The log flags of <c>server</c>, <c>agent</c> and <c>dev</c>.</summary>
internal static class LogSettings
{
    private static readonly Setting Level = new(
        "log-level", "debug|info|warning|error", "Lowest level to log (default info). `debug` logs every API request.");

    private static readonly Setting Format = new("log-format", "text|json", "Format of log lines (default text).");

    public static IReadOnlyList<Setting> Rows { get; } = [Level, Format];

    /// <exception cref="UsageException">A value is invalid.</exception>
    public static ConsoleLog Open(TextWriter writer, string component, Func<Setting, string?> given) => new(writer)
    {
        Component = component,
        Level = given(Level) switch
        {
            "debug" => LogLevel.Debug,
            null or "info" => LogLevel.Information,
            "warning" or "warn" => LogLevel.Warning,
            "error" => LogLevel.Error,
            var other => throw new UsageException($"{Level.Flag} {other}: expected debug, info, warning or error"),
        },
        IsJson = given(Format) switch
        {
            null or "text" => false,
            "json" => true,
            var other => throw new UsageException($"{Format.Flag} {other}: expected text or json"),
        },
    };
}
