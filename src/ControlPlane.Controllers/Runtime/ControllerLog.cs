using Microsoft.Extensions.Logging;

namespace ControlPlane.Controllers.Runtime;

/// <summary>The messages of controllers for the server's operator. Each names the controller and the object, and says
/// what happens next.</summary>
internal static partial class ControllerLog
{
    [LoggerMessage(LogLevel.Information, "{Controller}: {Subject} was refused, tried again in {Seconds:0.###} s: {Reason}")]
    public static partial void RefusedUntil(
        this ILogger logger, string controller, object subject, double seconds, string? reason);

    [LoggerMessage(LogLevel.Information, "{Controller}: {Subject} was refused, tried again later: {Reason}")]
    public static partial void Refused(this ILogger logger, string controller, object subject, string? reason);

    [LoggerMessage(LogLevel.Warning, "{Controller}: {Subject}: failed, tried again in {Seconds:0.###} s")]
    public static partial void Failed(
        this ILogger logger, Exception error, string controller, object subject, double seconds);

    [LoggerMessage(LogLevel.Warning, "{Controller}: failed, tried again with the next look")]
    public static partial void SweepFailed(this ILogger logger, Exception error, string controller);

    [LoggerMessage(LogLevel.Error, "{Controller}: {Subject}: could not decide about {Part}, tried again later")]
    public static partial void Undecided(
        this ILogger logger, Exception error, string controller, object subject, object part);

    [LoggerMessage(LogLevel.Error, "{Controller}: failed to handle a change of {Subject}")]
    public static partial void HandlerFailed(this ILogger logger, Exception error, string controller, object subject);

    [LoggerMessage(LogLevel.Error, "{Controller}: a scheduling round failed; rebuilding the scheduler's state")]
    public static partial void RoundFailed(this ILogger logger, Exception error, string controller);

    [LoggerMessage(LogLevel.Information, "{Controller}: {Namespace} was finalized by another client")]
    public static partial void FinalizedElsewhere(this ILogger logger, string controller, string @namespace);

    [LoggerMessage(LogLevel.Information, "the watch of {Resource} was interrupted and goes on")]
    public static partial void WatchInterrupted(this ILogger logger, Exception error, string resource);

    [LoggerMessage(LogLevel.Error, "a controller fell; all start anew in {Seconds:0} s")]
    public static partial void ControllerFell(this ILogger logger, Exception fault, double seconds);
}
