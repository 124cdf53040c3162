using ControlPlane.ApiServer.Authentication;

namespace ControlPlane.ApiServer.Authorization;

/// <summary>Authorizes a stream, and ends it within a second when a permission is withdrawn. Thread-safe.</summary>
/// <param name="onWithdrawn">Ends the stream. Called at most once, and never after disposal has completed.</param>
internal sealed class AccessGuard(ClusterAuthorizer authorizer, Action onWithdrawn) : IDisposable
{
    private readonly List<(Caller Caller, AccessRequest Request)> _required = [];
    private volatile ApiException? _denial;
    private bool _isDisposed;

    // The policy whose roles grant all that is required, or null if that is unknown or something else grants it.
    private RbacPolicy? _grantedBy;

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
        // Built-in permissions cannot be withdrawn, so the streams of administrators and agents are not monitored.
        if (caller.IsIn(Caller.Masters) || (!request.IsResource && ServerRoutes.Find(request) is not null)
            || BuiltInGrants.For(caller, request.Namespace).Allow(request))
        {
            return;
        }

        lock (_required)
        {
            if (_isDisposed) return;
            _required.Add((caller, request));
            _grantedBy = null;
            authorizer.Guards.Add(this);
        }
    }

    public void Dispose()
    {
        lock (_required)
        {
            _isDisposed = true;
            if (_required.Count > 0) authorizer.Guards.Remove(this);
        }
    }

    /// <summary>Repeats the checks, unless this policy has passed them before.</summary>
    public void Check(RbacPolicy policy)
    {
        lock (_required)
        {
            if (_isDisposed || _denial is not null || ReferenceEquals(policy, _grantedBy)) return;
            var isByRoles = true;
            foreach (var (caller, request) in _required)
            {
                if (!authorizer.Allows(caller, request, out var binding))
                {
                    _denial = Denials.Of(caller, request);
                    break;
                }

                isByRoles &= binding is not null;
            }

            _grantedBy = isByRoles ? policy : null;
            if (_denial is not null) onWithdrawn();
        }
    }
}
