using ControlPlane.Client.Http;
using ControlPlane.Controllers.Runtime;
using Microsoft.Extensions.Logging;

namespace ControlPlane.Plugin;

/// <summary>
/// Logs the stack of each distinct exception once, and one line for its repetitions. Exceptions with the same type and
/// stack are the same, whatever their messages. Thread-safe.
/// </summary>
internal sealed class StackLogger(ILogger logger, TimeProvider time) : ILogger
{
    // Recursion can produce any number of stacks.
    private const int StacksMax = 1000;

    // A hosted plug-in's log is a ring, which would otherwise lose the only stack of a lasting failure.
    private static readonly TimeSpan RepeatInterval = TimeSpan.FromMinutes(10);

    private readonly Dictionary<string, long> _loggedAt = [];

    public bool IsEnabled(LogLevel level) => logger.IsEnabled(level);

    public void Log<TState>(
        LogLevel level, EventId id, TState state, Exception? exception, Func<TState, Exception?, string> format)
    {
        if (level < LogLevel.Warning || exception is null || IsFromServer(exception))
        {
            logger.Log(level, id, state, exception, format);
            return;
        }

        // The console prints a stack only for an error.
        if (IsNew(exception)) logger.Log(LogLevel.Error, id, state, exception, format);
        else logger.Log(level, id, "{Message}: {Cause}", format(state, exception), ExceptionSite.Describe(exception));
    }

    public IDisposable? BeginScope<TState>(TState state) where TState : notnull => logger.BeginScope(state);

    private static bool IsFromServer(Exception error) =>
        error is ApiException or ServerUnreachableException && ExceptionSite.Find(error) is null;

    private bool IsNew(Exception error)
    {
        var key = $"{error.GetType()}{error.StackTrace}{error.InnerException?.StackTrace}";
        lock (_loggedAt)
        {
            if (_loggedAt.TryGetValue(key, out var logged) && time.GetElapsedTime(logged) < RepeatInterval)
            {
                return false;
            }

            if (_loggedAt.Count == StacksMax) _loggedAt.Clear();
            _loggedAt[key] = time.GetTimestamp();
            return true;
        }
    }
}
