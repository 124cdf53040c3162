using ControlPlane.Etcd.Protocol;
using Grpc.Core;
using Grpc.Core.Interceptors;

namespace ControlPlane.Etcd.Client;

/// <summary>Exchanges a password for a token of one etcd member, and adds it to every call. Thread-safe.</summary>
internal sealed class LoginInterceptor(Auth.AuthClient auth, EtcdLogin login) : Interceptor
{
    // Well below etcd's default of five minutes, because a stream cannot be retried with a new token.
    private static readonly TimeSpan TokenAgeMax = TimeSpan.FromMinutes(1);
    private static readonly TimeSpan LoginTimeout = TimeSpan.FromSeconds(10);

    private readonly Lock _gate = new();
    private Task<string>? _token;
    private long _requestedAt;

    public override AsyncUnaryCall<TResponse> AsyncUnaryCall<TRequest, TResponse>(TRequest request,
        ClientInterceptorContext<TRequest, TResponse> context, AsyncUnaryCallContinuation<TRequest, TResponse> next)
    {
        var token = TokenAsync(rejected: null);
        var call = next(request, With(context, token));
        return new(RetryAsync(), call.ResponseHeadersAsync, () => call.GetStatus(), () => call.GetTrailers(),
            () => call.Dispose());

        async Task<TResponse> RetryAsync()
        {
            try
            {
                return await call;
            }
            catch (RpcException stale) when (IsStaleToken(stale.Status))
            {
                // etcd has not executed the request.
                call.Dispose();
                return await (call = next(request, With(context, TokenAsync(rejected: token))));
            }
        }
    }

    // A watch is reopened after etcd has restarted, and so forgotten its tokens.
    public override AsyncDuplexStreamingCall<TRequest, TResponse> AsyncDuplexStreamingCall<TRequest, TResponse>(
        ClientInterceptorContext<TRequest, TResponse> context,
        AsyncDuplexStreamingCallContinuation<TRequest, TResponse> next) =>
        next(With(context, TokenAsync(rejected: typeof(TRequest) == typeof(WatchRequest) ? _token : null)));

    // The token has expired, or users or roles have changed, or authentication has just been enabled.
    private static bool IsStaleToken(Status status) => status.Detail.Contains("invalid auth token")
        || status.Detail.Contains("revision of auth store is old") || status.Detail.Contains("user name is empty");

    private static ClientInterceptorContext<TRequest, TResponse> With<TRequest, TResponse>(
        ClientInterceptorContext<TRequest, TResponse> context, Task<string> token)
        where TRequest : class
        where TResponse : class
    {
        var credentials = CallCredentials.FromInterceptor(async (call, metadata) =>
        {
            if (await token.WaitAsync(call.CancellationToken) is { Length: > 0 } value) metadata.Add("token", value);
        });
        return new(context.Method, context.Host, context.Options.WithCredentials(credentials));
    }

    // Concurrent calls share one login, which costs etcd a bcrypt hash.
    private Task<string> TokenAsync(Task<string>? rejected)
    {
        lock (_gate)
        {
            var isFresh = TimeProvider.System.GetElapsedTime(_requestedAt) < TokenAgeMax;
            if (_token is { IsFaulted: false, IsCanceled: false } && _token != rejected && isFresh) return _token;
            _requestedAt = TimeProvider.System.GetTimestamp();
            return _token = LogInAsync();
        }
    }

    private async Task<string> LogInAsync()
    {
        try
        {
            var request = new AuthenticateRequest { Name = login.User, Password = login.Password };
            return (await auth.AuthenticateAsync(request, deadline: EtcdDeadlines.Deadline(LoginTimeout))).Token;
        }
        catch (RpcException disabled) when (disabled.Status.Detail.Contains("authentication is not enabled"))
        {
            return "";
        }
    }
}
