using System.Security.Cryptography.X509Certificates;
using System.Text.Json.Nodes;

namespace ControlPlane.ApiServer.Authentication;

/// <summary>Rotates keys and revokes certificates. ControlPlane.Server implements it, as it holds the keys.</summary>
public interface IKeyAdministration
{
    /// <summary>Followed by an action. All actions are POST, and all but one are for administrators.</summary>
    const string Root = "/controlplane/v1/keys/";

    /// <summary>The action with which agents poll the CAs and the token key's ID.</summary>
    const string AgentAction = "agent";

    /// <param name="certificate">The connection's client certificate, if any.</param>
    /// <exception cref="Api.Errors.ApiException">The action is unknown or was rejected.</exception>
    Task<JsonObject> RunAsync(string action, JsonObject body, Caller caller, X509Certificate2? certificate,
        CancellationToken cancellationToken);
}
