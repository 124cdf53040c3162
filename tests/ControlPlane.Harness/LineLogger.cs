using Microsoft.Extensions.Logging;

namespace ControlPlane.Harness;

/// <summary>Passes each log message to a callback, without its level.</summary>
/// <param name="write">Receives each message with its exception appended. Called on any thread.</param>
/// <param name="onException">Receives the exception of a message that has one.</param>
internal sealed class LineLogger(Action<string> write, Action<Exception>? onException = null) : ILogger
{
    public bool IsEnabled(LogLevel level) => true;

    public void Log<TState>(
        LogLevel level, EventId id, TState state, Exception? exception, Func<TState, Exception?, string> format)
    {
        var text = format(state, exception);
        write(exception is null ? text : $"{text}: {exception.Message}");
        if (exception is not null) onException?.Invoke(exception);
    }

    public IDisposable? BeginScope<TState>(TState state) where TState : notnull => null;
}
