using ControlPlane.ApiServer.Authentication;

namespace ControlPlane.ApiServer.Authorization;

/// <summary>Authorizes requests from REST, the hub and the dashboard.</summary>
public interface IAuthorizer
{
    /// <summary>Returns whether the request is allowed. Called for every request, so it must be fast.</summary>
    bool Allows(Caller caller, in AccessRequest request);
}
