using System.Diagnostics;
using System.Globalization;
using System.Text.Json.Nodes;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Abstractions;

namespace ControlPlane.Client.Logging;

/// <summary>
/// Writes one line per event, as JSON or as text such as <c>2026-01-02T03:04:05.678Z store: leading in term 3</c>.
/// In text, levels other than information precede the message. Framework categories log only warnings and errors.
/// </summary>
public sealed class ConsoleLog(TextWriter writer) : ILoggerFactory, ILogger
{
    /// <summary>The lowest level that is logged.</summary>
    public LogLevel Level { get; init; } = LogLevel.Information;

    public bool IsJson { get; init; }

    /// <summary>The part of the process that logs, or null to omit it.</summary>
    public string? Component { get; init; }

    private Lock Gate { get; init; } = new();

    /// <summary>Returns a logger for another component, with the same output.</summary>
    public ConsoleLog For(string component) =>
        new(writer) { Level = Level, IsJson = IsJson, Component = component, Gate = Gate };

    public bool IsEnabled(LogLevel level) => level >= Level;

    public void Log<TState>(
        LogLevel level, EventId id, TState state, Exception? exception, Func<TState, Exception?, string> format)
    {
        if (!IsEnabled(level)) return;
        var time = TimeProvider.System.GetUtcNow()
            .ToString("yyyy-MM-dd'T'HH:mm:ss.fff'Z'", CultureInfo.InvariantCulture);
        var name = level == LogLevel.Information ? null : level.ToString().ToLowerInvariant();

        // An exception logged as an error indicates a bug, so include its stack trace.
        var error = level >= LogLevel.Error ? exception?.ToString() : exception?.Message;
        var message = format(state, exception);
        var line = IsJson
            ? ToJson(("time", time), ("level", name ?? "info"), ("component", Component), ("message", message),
                ("error", error), ("traceId", Activity.Current?.TraceId.ToString()))
            : ToText($"{time} {string.Join(": ", new[] { Component, name, message, error }.OfType<string>())}");
        lock (Gate) writer.WriteLine(line);
    }

    public IDisposable? BeginScope<TState>(TState state) where TState : notnull => null;

    public ILogger CreateLogger(string category)
    {
        if (category.StartsWith("ControlPlane", StringComparison.Ordinal)) return this;

        // The generic host logs startup failures, which its caller reports more clearly.
        if (category.StartsWith("Microsoft.Extensions.Hosting", StringComparison.Ordinal)) return NullLogger.Instance;

        // Enabling this category at any level creates an Activity and a scope per request. The middleware logs
        // failures.
        if (category == "Microsoft.AspNetCore.Hosting.Diagnostics") return NullLogger.Instance;
        return new WarningLog(this);
    }

    public void AddProvider(ILoggerProvider provider) =>
        throw new NotSupportedException("additional log providers are not supported");

    public void Dispose() => writer.Flush();

    // Indented, so that a line break in a user's string cannot forge an entry, and escaped for a terminal.
    private static string ToText(string entry) =>
        string.Join("\n  ", entry.ReplaceLineEndings("\n").Split('\n').Select(PrintableText.Escape));

    private static string ToJson(params ReadOnlySpan<(string Name, string? Value)> fields)
    {
        var entry = new JsonObject();
        foreach (var (name, value) in fields)
        {
            if (value is not null) entry[name] = value;
        }

        return PrintableText.EscapeJson(Fields.Show(entry));
    }

    private sealed class WarningLog(ConsoleLog log) : ILogger
    {
        public bool IsEnabled(LogLevel level) => level >= LogLevel.Warning;

        public void Log<TState>(
            LogLevel level, EventId id, TState state, Exception? exception, Func<TState, Exception?, string> format)
        {
            if (IsEnabled(level)) log.Log(level, id, state, exception, format);
        }

        public IDisposable? BeginScope<TState>(TState state) where TState : notnull => null;
    }
}
