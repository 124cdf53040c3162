using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Abstractions;

namespace ControlPlane.Client.Logging;

/// <summary>One line an event, with the time, for people: <c>12:00:01 leading in term 3</c>. Warnings and errors name
/// their level. Of the web server's own messages only these are shown.</summary>
public sealed class ConsoleLog(TextWriter writer) : ILoggerFactory, ILogger
{
    private readonly Lock _gate = new();

    public bool IsEnabled(LogLevel level) => level >= LogLevel.Information;

    public void Log<TState>(
        LogLevel level, EventId id, TState state, Exception? exception, Func<TState, Exception?, string> format)
    {
        if (!IsEnabled(level)) return;
        var name = level == LogLevel.Information ? "" : $"{level.ToString().ToLowerInvariant()}: ";

        // An exception in an error is a bug; its stack helps to find it.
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
        // The generic host tells of a failed start that its caller tells better.
        : category.StartsWith("Microsoft.Extensions.Hosting", StringComparison.Ordinal) ? NullLogger.Instance
        // With any level of this log on, each request gets an Activity and a scope. Our middleware logs failures.
        : category == "Microsoft.AspNetCore.Hosting.Diagnostics" ? NullLogger.Instance
        : new WarningLog(this);

    public void AddProvider(ILoggerProvider provider) => throw new NotSupportedException("the console is the only log");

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
