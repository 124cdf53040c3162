using ControlPlane.ApiServer.Authentication;

namespace ControlPlane.ApiServer.Authorization;

/// <summary>
/// Authorizes a stream, and repeats the checks every second so that the stream ends when a permission is withdrawn.
/// Thread-safe.
/// </summary>
/// <param name="onWithdrawn">Ends the stream. Called at most once, and never after disposal has completed.</param>
internal sealed class AccessGuard(IAuthorizer authorizer, TimeProvider time, Action onWithdrawn) : IAsyncDisposable
{
    private static readonly TimeSpan Interval = TimeSpan.FromSeconds(1);

    private readonly List<(Caller Caller, AccessRequest Request)> _required = [];
    private ITimer? _timer;
    private volatile ApiException? _denial;

    /// <summary>The 403 for the permission that was withdrawn, or null.</summary>
    public ApiException? Denial => _denial;

    /// <summary>Called with the first result of each check: the denial, or null.</summary>
    public Action<Caller, AccessRequest, ApiStatus?>? OnChecked { get; init; }

    /// <exception cref="ApiException">The request is denied.</exception>
    public void Require(Caller caller, in AccessRequest request)
    {
        var denial = authorizer.Allows(caller, request) ? null : Denials.Of(caller, request);
        OnChecked?.Invoke(caller, request, denial?.Status);
        if (denial is not null) throw denial;
        // Built-in permissions cannot be withdrawn, so the streams of administrators and agents need no timer.
        if (caller.IsIn(Caller.Masters) || (!request.IsResource && ServerRoutes.Find(request) is not null)
            || BuiltInGrants.For(caller, request.Namespace).Allow(request))
        {
            return;
        }

        lock (_required)
        {
            _required.Add((caller, request));
            _timer ??= time.CreateTimer(static guard => ((AccessGuard)guard!).Check(), this, Interval, Interval);
        }
    }

    public ValueTask DisposeAsync() => _timer?.DisposeAsync() ?? ValueTask.CompletedTask;

    private void Check()
    {
        lock (_required)
        {
            if (_denial is not null) return;
            var lost = _required.FindIndex(one => !authorizer.Allows(one.Caller, one.Request));
            if (lost < 0) return;
            _denial = Denials.Of(_required[lost].Caller, _required[lost].Request);
        }

        onWithdrawn();
    }
}
