namespace ControlPlane.Dashboard.Cluster;

/// <summary>One change to an object's desired state. Status updates are excluded.</summary>
/// <param name="Writer">The user who made the change, or null if this server does not know.</param>
/// <param name="Lines">The YAML diff.</param>
public sealed record PastChange(long Revision, DateTimeOffset Time, string? Writer, string Lines);
