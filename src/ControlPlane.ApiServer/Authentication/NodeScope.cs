namespace ControlPlane.ApiServer.Authentication;

/// <summary>
/// The nodes that an agent's certificate covers: one node (<c>worker-1</c>), or the numbered nodes of a simulated
/// agent. <c>sim-*</c> covers <c>sim-00042</c>; the suffix must be at least five digits.
/// </summary>
public readonly record struct NodeScope(string Pattern)
{
    private const string UserPrefix = "system:node:";
    private const int DigitsMin = 5;

    /// <summary>The user name in the certificate of an agent with this scope.</summary>
    public string UserName => UserPrefix + Pattern;

    /// <summary>Whether the scope covers many numbered nodes.</summary>
    public bool IsNumbered => Pattern.EndsWith("-*", StringComparison.Ordinal);

    /// <summary>
    /// Returns a caller's scope, or null if the caller is not an agent and node restrictions do not apply.
    /// </summary>
    public static NodeScope? Of(Caller caller)
    {
        if (!caller.IsIn(Caller.Nodes) || caller.IsIn(Caller.Masters)) return null;
        // An agent whose certificate names no node covers none.
        return new(caller.Name.StartsWith(
            UserPrefix, StringComparison.Ordinal) ? caller.Name[UserPrefix.Length..] : "");
    }

    public bool Covers(ReadOnlySpan<char> node)
    {
        if (node.IsEmpty) return false;
        if (!IsNumbered) return node.SequenceEqual(Pattern);
        var prefix = Pattern.AsSpan(0, Pattern.Length - 1);
        return node.StartsWith(prefix) && node.Length >= prefix.Length + DigitsMin
            && !node[prefix.Length..].ContainsAnyExceptInRange('0', '9');
    }

    public override string ToString() => Pattern;
}
