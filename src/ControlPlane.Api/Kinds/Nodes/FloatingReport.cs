namespace ControlPlane.Api.Kinds.Nodes;

/// <summary>
/// A node's state for the floating address: <c>IP[:PORT] holder</c>, <c>IP[:PORT] standby</c> or <c>IP ERROR</c>.
/// </summary>
/// <param name="ApiPort">The port at which the node serves the API on that address, or null.</param>
/// <param name="Error">Why the node cannot hold the address, with the remedy.</param>
internal sealed record FloatingReport(string Address, int? ApiPort = null, bool IsHolder = false, string? Error = null)
{
    public const string Annotation = "controlplane.dev/floating-address";

    private const string Holder = "holder", Standby = "standby";

    public static FloatingReport? Of(Node node) => Parse(node.Metadata.Annotations?.GetValueOrDefault(Annotation));

    public static FloatingReport? Parse(string? text)
    {
        if (text?.Split(' ', 2) is not [var endpoint, var state]) return null;
        var parts = endpoint.Split(':');
        int? port = parts is [_, var digits] && ushort.TryParse(digits, out var number) ? number : null;
        return new(parts[0], port, state == Holder, state is Holder or Standby ? null : state);
    }

    public override string ToString()
    {
        var endpoint = ApiPort is null ? Address : $"{Address}:{ApiPort}";
        return $"{endpoint} {Error ?? (IsHolder ? Holder : Standby)}";
    }
}
