using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Abstractions;

namespace ControlPlane.Client.Logging;

/// <summary>
/// A human-readable logger that writes one timestamped line per event, such as <c>12:00:01 leading in term 3</c>.
/// Warnings and errors are prefixed with their level. Framework categories log only warnings and errors.
/// </summary>
public sealed class ConsoleLog(TextWriter writer) : ILoggerFactory, ILogger
{
    private readonly Lock _gate = new();

    public bool IsEnabled(LogLevel level) => level >= LogLevel.Information;

    public void Log<TState>(
        LogLevel level, EventId id, TState state, Exception? exception, Func<TState, Exception?, string> format)
    {
        if (!IsEnabled(level)) return;
        var name = level == LogLevel.Information ? "" : $"{level.ToString().ToLowerInvariant()}: ";

        // An exception logged as an error indicates a bug, so include its stack trace.
        var reason = exception is null ? "" : $": {(level >= LogLevel.Error ? exception : exception.Message)}";
        lock (_gate)
        {
            writer.WriteLine(
                $"{TimeProvider.System.GetLocalNow():HH:mm:ss} {name}{format(state, exception)}{reason}");
        }
    }

    public IDisposable? BeginScope<TState>(TState state) where TState : notnull => null;

    public ILogger CreateLogger(string category) =>
        category.StartsWith("ControlPlane", StringComparison.Ordinal) ? this
        // The generic host logs startup failures, which its caller reports more clearly.
        : category.StartsWith("Microsoft.Extensions.Hosting", StringComparison.Ordinal) ? NullLogger.Instance
        // Enabling this category at any level creates an Activity and a scope per request. The middleware logs
        // failures.
        : category == "Microsoft.AspNetCore.Hosting.Diagnostics" ? NullLogger.Instance
        : new WarningLog(this);

    public void AddProvider(ILoggerProvider provider) =>
        throw new NotSupportedException("additional log providers are not supported");

    public void Dispose() => writer.Flush();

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
