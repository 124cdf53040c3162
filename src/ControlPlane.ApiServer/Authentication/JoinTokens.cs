namespace ControlPlane.ApiServer.Authentication;

/// <summary>Authenticates agents that present a join token.</summary>
/// <param name="nodes">Null if the server issues no join tokens.</param>
internal sealed class JoinTokens(INodeAuthority? nodes) : ITokenAuthenticator
{
    // Not cacheable, because only the authority knows when a join token expires.
    private static readonly VerifiedToken JoiningAgent =
        new(new("system:joining-agent", [Caller.Joining, Caller.Authenticated])) { IsCacheable = false };

    public ValueTask<VerifiedToken?> VerifyAsync(string token) =>
        new(nodes?.IsJoinToken(token) == true ? JoiningAgent : null);
}
