using System.Text.Json;
using ControlPlane.Client.Informers;
using ControlPlane.Controllers.Runtime;
using ControlPlane.Controllers.Runtime.Plugins;
using Microsoft.Extensions.Logging;

namespace ControlPlane.Plugin;

/// <summary>
/// Reports a plug-in's metrics to its hosting server by writing a line to standard output whenever they change.
/// </summary>
internal sealed class PluginStateReporter(ILogger logger) : ILogger
{
    private static readonly TimeSpan Period = TimeSpan.FromSeconds(1);

    private volatile InformerSet? _informers;
    private volatile Informer[]? _watched;
    private long _errors;
    private string _lastError = "";

    /// <summary>The informers of the current leadership term.</summary>
    public InformerSet? Informers
    {
        set => _informers = value;
    }

    /// <summary>The informers of all reconcilers, once those have been constructed.</summary>
    public Informer[] Watched
    {
        set => _watched = value;
    }

    public long Errors => Interlocked.Read(ref _errors);

    public string LastError => Volatile.Read(ref _lastError);

    public async Task RunAsync(
        IReadOnlyCollection<ResourceDescriptor> kinds, FaultIsolator faults, PluginMemory memory, TextWriter output,
        CancellationToken cancellationToken)
    {
        var lastReported = "";
        while (!cancellationToken.IsCancellationRequested)
        {
            var objects = kinds.Sum(kind => _informers?.Find(kind.Kind)?.Cache.Count ?? 0);
            memory.Measure();
            var text = JsonSerializer.Serialize(new
            {
                watching = _watched?.All(informer => informer.HasSynced) == true,
                objects,
                errors = Errors,
                lastError = LastError,
                setAside = faults.SetAside,
                heapBytes = memory.HeapBytes,
                caches = memory.Caches,
            });
            if (text != lastReported) output.WriteLine(PluginProtocol.StateMark + text);
            lastReported = text;
            await Task.Delay(Period, cancellationToken).ContinueWith(static _ => { }, TaskScheduler.Default);
        }
    }

    public bool IsEnabled(LogLevel level) => logger.IsEnabled(level);

    public void Log<TState>(
        LogLevel level, EventId id, TState state, Exception? exception, Func<TState, Exception?, string> format)
    {
        // An informer logs every interruption as information, but a forbidden or deleted kind does not heal by itself.
        if (level >= LogLevel.Warning || exception is ApiException { Status.Code: 403 or 404 })
        {
            Interlocked.Increment(ref _errors);
            var cause = exception is null ? format(state, exception) : ExceptionSite.Describe(exception);
            Volatile.Write(ref _lastError, cause);
        }

        logger.Log(level, id, state, exception, format);
    }

    public IDisposable? BeginScope<TState>(TState state) where TState : notnull => logger.BeginScope(state);
}
