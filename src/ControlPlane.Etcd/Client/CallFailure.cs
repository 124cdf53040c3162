using ControlPlane.Store.Commands;
using Grpc.Core;

namespace ControlPlane.Etcd.Client;

/// <summary>The classification of a failed etcd call.</summary>
internal closed record CallFailure(string Reason)
{
    /// <summary>
    /// The request was not executed, because etcd was unreachable or had no leader. It can be retried on another
    /// member.
    /// </summary>
    public sealed record NotExecuted(string Reason) : CallFailure(Reason);

    /// <summary>
    /// The request was rejected, and any member would reject it. <paramref name="Rejection"/> is null if the reason is
    /// not the command's content.
    /// </summary>
    public sealed record Rejected(Rejection? Rejection, string Reason) : CallFailure(Reason);

    /// <summary>The request may or may not have been executed.</summary>
    public sealed record Unknown(string Reason) : CallFailure(Reason);

    public static CallFailure Of(RpcException failed)
    {
        var text = failed.Status.Detail;
        return failed.StatusCode switch
        {
            StatusCode.NotFound when text.Contains("lease not found") =>
                new Rejected(Store.Commands.Rejection.NoSuchLease, text),
            StatusCode.InvalidArgument when text.Contains("duplicate key") =>
                new Rejected(Store.Commands.Rejection.ChangedTwice, text),
            StatusCode.InvalidArgument when text.Contains("key not found") =>
                new Rejected(Store.Commands.Rejection.NoSuchKey, text),
            StatusCode.OutOfRange when text.Contains("future revision") =>
                new Rejected(Store.Commands.Rejection.InTheFuture, text),
            StatusCode.InvalidArgument when text.Contains("too many operations") =>
                new Rejected(null, $"{text}: start etcd with a larger --max-txn-ops, or split the transaction"),
            StatusCode.InvalidArgument when text.Contains("too large") =>
                new Rejected(null, $"{text}: start etcd with a larger --max-request-bytes, or make the object smaller"),
            // etcd returns this error before proposing, but also after applying the write that exceeded the quota.
            StatusCode.ResourceExhausted when text.Contains("space exceeded") =>
                new Unknown(
                    $"{text}: compact and defragment etcd, or raise its --quota-backend-bytes, then `etcdctl alarm " +
                    "disarm`"),
            StatusCode.InvalidArgument or StatusCode.NotFound or StatusCode.OutOfRange or StatusCode.FailedPrecondition
                or StatusCode.AlreadyExists or StatusCode.ResourceExhausted
                or StatusCode.PermissionDenied or StatusCode.Unauthenticated or StatusCode.Unimplemented =>
                    new Rejected(null, text),
            StatusCode.Unknown when text.Contains("proposal dropped") => new NotExecuted(text),
            StatusCode.Unavailable when text.Contains("etcdserver: no leader") => new NotExecuted(text),
            StatusCode.Unavailable when IsConnecting(failed.Status) =>
                new NotExecuted($"etcd is unreachable: {RootOf(failed).Message}"),
            _ => new Unknown(text),
        };
    }

    /// <summary>Returns true if the client should fail over to another etcd member.</summary>
    public static bool ShouldFailOver(RpcException failed) =>
        failed.StatusCode is StatusCode.Unavailable or StatusCode.DeadlineExceeded or StatusCode.Internal
            or StatusCode.Unknown or StatusCode.DataLoss;

    // The gRPC client's message for a failure before anything was sent.
    private static bool IsConnecting(Status status) =>
        status.Detail.StartsWith("Error connecting to subchannel", StringComparison.Ordinal)
        || status.DebugException is HttpRequestException
        {
            HttpRequestError: HttpRequestError.ConnectionError or HttpRequestError.NameResolutionError
                or HttpRequestError.SecureConnectionError,
        };

    private static Exception RootOf(RpcException failed)
    {
        Exception root = failed;
        if (failed.Status.DebugException is { } cause) root = cause;
        while (root.InnerException is { } inner) root = inner;
        return root;
    }
}
