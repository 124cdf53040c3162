namespace ControlPlane.ApiServer.Authentication;

/// <summary>Authenticates agents that present a join token.</summary>
/// <param name="nodes">Null if the server issues no join tokens.</param>
internal sealed class JoinTokens(INodeAuthority? nodes) : ITokenAuthenticator
{
    /// <summary>The key in <see cref="Caller.Extra"/> of the node that a token is restricted to.</summary>
    public const string NodeKey = "controlplane.dev/node";

    private static readonly Caller Agent = new("system:joining-agent", [Caller.Joining, Caller.Authenticated]);

    public ValueTask<VerifiedToken?> VerifyAsync(string token)
    {
        if (nodes?.NodeOfJoinToken(token) is not { } node) return default;
        var caller = node.Length == 0 ? Agent : Agent with { Extra = Agent.Extra.Add(NodeKey, [node]) };

        // Not cacheable, because only the authority knows when a join token expires.
        return new(new VerifiedToken(caller) { IsCacheable = false });
    }
}
