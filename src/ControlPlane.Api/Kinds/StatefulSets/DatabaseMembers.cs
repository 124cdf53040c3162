using ControlPlane.Api.Kinds.DatabaseServers;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Resources;

namespace ControlPlane.Api.Kinds.StatefulSets;

/// <summary>
/// Identifies the members of an app's replicated PostgreSQL. Each is a StatefulSet of one pod, and the first has the
/// names of a single instance (ADR 220).
/// </summary>
internal static class DatabaseMembers
{
    /// <summary>On a member's StatefulSet and pod, and on the claims of the added members.</summary>
    public const string MemberLabel = "controlplane.dev/database-member";

    /// <summary>On the pods and Patroni's ConfigMaps: the database's name, which is Patroni's scope.</summary>
    public const string ScopeLabel = "controlplane.dev/database-scope";

    /// <summary>Patroni sets it on its pod: <see cref="Primary"/> or <c>replica</c>.</summary>
    public const string RoleLabel = "controlplane.dev/database-role";

    /// <summary>In Patroni's ConfigMap: the volume that the first member had when a restore began.</summary>
    public const string RestoreKey = "volume-before-restore";

    public const string Primary = "primary", First = "a";

    /// <summary>On a StatefulSet that an operation has scaled to 0, as opposed to a user.</summary>
    internal const string StoppedAnnotation = "controlplane.dev/database-stopped";

    public static IReadOnlyList<string> Added { get; } = ["b", "c"];

    public static IReadOnlyList<string> All { get; } = [First, .. Added];

    /// <summary>Returns null for a single instance.</summary>
    public static string? MemberOf(ObjectMeta metadata) => metadata.Labels?.GetValueOrDefault(MemberLabel);

    public static bool IsAdded(ObjectMeta metadata) => MemberOf(metadata) is not (null or First);

    /// <summary>Returns why a member could not commit, such as "its disk is full", or null.</summary>
    public static string? FaultOf(ObjectMeta pod) => pod.Annotations?.GetValueOrDefault(DatabaseAnnotations.Fault);

    /// <summary>Whether the primary and a standby can commit. Every outlet judges a database by this.</summary>
    /// <param name="pods">Of one database with replicas.</param>
    /// <param name="commitsAlone">Whether it needs no standby, as during the first copy of a conversion.</param>
    public static bool AcceptWrites(IReadOnlyCollection<Pod> pods, bool commitsAlone = false)
    {
        var wellCount = pods.Count(pod => pod is { IsReady: true, IsAlive: true } && FaultOf(pod.Metadata) is null);
        return PrimaryOf(pods) is { } primary && FaultOf(primary.Metadata) is null && (commitsAlone || wellCount > 1);
    }

    /// <summary>Returns the pod that the Service leads to, or null during a failover.</summary>
    /// <param name="pods">Of one database.</param>
    public static Pod? PrimaryOf(IEnumerable<Pod> pods)
    {
        var primaries = pods.Where(pod =>
            pod is { IsReady: true, IsAlive: true } && pod.Metadata.Labels?.GetValueOrDefault(RoleLabel) == Primary);
        return primaries.ToList() is [var only] ? only : null;
    }
}
