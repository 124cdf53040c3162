namespace ControlPlane.ApiServer.Administration;

/// <summary>Codes for errors that Kubernetes tells apart only by message. Sent in <c>details.causes</c>.</summary>
public static class StatusCauses
{
    public const string ContainerWaiting = "ContainerWaiting", NoEndpoints = "NoEndpoints";

    internal const string NotScheduled = "NotScheduled";

    public static ApiException WithCause(this ApiException error, string cause) => new(error.Status with
    {
        Details = new(null, null, null, null, [new(cause, "", error.Message)], error.Status.Details?.RetryAfterSeconds),
    });

    public static bool HasCause(this ApiException error, string cause) =>
        error.Status.Details is { Causes: { IsDefault: false } causes } && causes.Any(one => one.Reason == cause);
}
