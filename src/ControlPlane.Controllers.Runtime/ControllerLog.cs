using Microsoft.Extensions.Logging;

namespace ControlPlane.Controllers.Runtime;

/// <summary>Controller log messages. Each names the controller and the object, and states what happens next.</summary>
internal static partial class ControllerLog
{
    [LoggerMessage(
        LogLevel.Information, "{Controller}: {Subject} was rejected, retrying in {Seconds:0.###} s: {Reason}")]
    public static partial void RejectedUntil(
        this ILogger logger, string controller, object subject, double seconds, string? reason);

    [LoggerMessage(LogLevel.Warning, "{Controller}: {Subject} was rejected, retrying in {Seconds:0.###} s: {Reason}")]
    public static partial void PluginWriteRejected(
        this ILogger logger, string controller, object subject, double seconds, string? reason);

    [LoggerMessage(LogLevel.Warning, "{Controller}: {Subject}: {Problem}")]
    public static partial void ObjectProblem(this ILogger logger, string controller, object subject, string problem);

    [LoggerMessage(LogLevel.Warning, "cannot write {Path}, so an object that crashes the plug-in is not set aside")]
    public static partial void JournalFailed(this ILogger logger, Exception error, string path);

    [LoggerMessage(LogLevel.Information, "{Controller}: {Subject} was rejected, will retry: {Reason}")]
    public static partial void Rejected(this ILogger logger, string controller, object subject, string? reason);

    [LoggerMessage(LogLevel.Warning, "{Controller}: {Subject}: failed, retrying in {Seconds:0.###} s")]
    public static partial void Failed(
        this ILogger logger, Exception error, string controller, object subject, double seconds);

    [LoggerMessage(LogLevel.Warning, "{Controller}: failed, retrying in the next sweep")]
    public static partial void SweepFailed(this ILogger logger, Exception error, string controller);

    [LoggerMessage(LogLevel.Error, "{Controller}: {Subject}: failed to process {Part}, will retry")]
    public static partial void PartFailed(
        this ILogger logger, Exception error, string controller, object subject, object part);

    [LoggerMessage(LogLevel.Error, "{Controller}: failed to handle a change of {Subject}")]
    public static partial void HandlerFailed(this ILogger logger, Exception error, string controller, object subject);

    [LoggerMessage(LogLevel.Error, "{Controller}: a scheduling round failed; rebuilding the scheduler's state")]
    public static partial void RoundFailed(this ILogger logger, Exception error, string controller);

    [LoggerMessage(LogLevel.Information, "{Controller}: {Namespace} was finalized by another client")]
    public static partial void FinalizedElsewhere(this ILogger logger, string controller, string @namespace);

    [LoggerMessage(LogLevel.Information, "the watch of {Resource} was interrupted, resuming")]
    public static partial void WatchInterrupted(this ILogger logger, Exception error, string resource);

    [LoggerMessage(LogLevel.Error, "a controller crashed; restarting all controllers in {Seconds:0} s")]
    public static partial void ControllerCrashed(this ILogger logger, Exception fault, double seconds);
}
