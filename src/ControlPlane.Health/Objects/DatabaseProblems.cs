using ControlPlane.Api.Kinds.Apps;
using ControlPlane.Api.Kinds.DatabaseServers;
using ControlPlane.Api.Kinds.StatefulSets;
using ControlPlane.Api.Views;
using ControlPlane.Health.Problems;

namespace ControlPlane.Health.Objects;

/// <summary>Finds the replicated databases that lack a standby or a primary, or cannot fail over.</summary>
internal static class DatabaseProblems
{
    private const string NoStandby = "lacks a standby", NoWrites = "accepts no writes", NoFailover = "cannot fail over";

    private const string Stopped = "is stopped";

    // A rolling restart or a failover takes less.
    private static readonly TimeSpan Delay = TimeSpan.FromMinutes(2);

    // The first start pulls an image, and the standbys copy the data.
    private static readonly TimeSpan CreationTime = TimeSpan.FromMinutes(5);

    public static bool Includes(ClusterProblem problem) =>
        problem.What is NoStandby or NoWrites or NoFailover or Stopped;

    /// <summary>Returns a notice instead, if a user has stopped the database, or it is being created.</summary>
    /// <param name="problem">One that has no other cause than the lack of ready pods.</param>
    public static ClusterProblem Excuse(ClusterProblem problem, List<WorkItem> members, ClusterSnapshot cluster)
    {
        if (members.TrueForAll(IsStoppedByUser))
        {
            return problem.AsNotice() with { What = Stopped, Reason = "The database is scaled to 0." };
        }

        var key = members[0].Item.Key;
        var servers = cluster.DatabaseServers[(key.Namespace, key.Name)];
        var isNew = servers.Any(server => cluster.Now - server.Metadata.CreationTimestamp < CreationTime
            && server.Status.Phase is null or DatabasePhase.Creating or DatabasePhase.Updating);
        return isNew ? problem.AsNotice() with { What = PodProblem.Starting } : problem;
    }

    /// <summary>Whether a database of any kind, also a single instance, should accept writes and does not.</summary>
    public static bool IsOutage(ClusterProblem problem, ClusterSnapshot cluster) =>
        problem.Rank == ProblemRank.ServiceDown && problem.About.Resource == StatefulSet.Resource
        && cluster.WorkloadOf(problem.About)?.Item.Metadata.Labels?.ContainsKey(AppLabels.Database) == true;

    /// <summary>Returns null unless the StatefulSet or pod is a member.</summary>
    public static string? RebuildCommandOf(ObjectMeta part) => DatabaseMembers.MemberOf(part) is { } member
        ? $"controlplane app db rebuild postgres {member} -a {AppOf(part)} -n {part.Namespace}" : null;

    /// <summary>Replaces the problems of members, which would each count as an outage, by one per database.</summary>
    public static void Merge(List<ClusterProblem> problems, ClusterSnapshot cluster)
    {
        var databases = cluster.Workloads
            .Where(one => one.Item.View is StatefulSet && DatabaseMembers.MemberOf(one.Item.Metadata) is not null)
            .OrderBy(one => one.Item.Key.Name, StringComparer.Ordinal)
            .GroupBy(one => (one.Item.Key.Namespace, AppOf(one.Item.Metadata)));
        var causes = problems.ToLookup(problem => problem.About);
        var replaced = new HashSet<ResourceKey>();
        var merged = new List<ClusterProblem>();
        foreach (var members in databases)
        {
            if (Diagnose([.. members], causes, cluster) is not { } problem) continue;
            replaced.UnionWith(members.Select(one => one.Item.Key));
            var hasCause = members.SelectMany(one => causes[one.Item.Key]).Any(cause => !cause.IsNotice);
            merged.Add(hasCause ? problem : Excuse(problem, [.. members], cluster));
        }

        problems.RemoveAll(problem => replaced.Contains(problem.About));
        problems.AddRange(merged);
    }

    private static ClusterProblem? Diagnose(
        List<WorkItem> members, ILookup<ResourceKey, ClusterProblem> causes, ClusterSnapshot cluster)
    {
        var ready = members.SelectMany(one => one.Pods).Where(pod => pod is { IsReady: true, IsAlive: true }).ToList();
        var faults = ready.ToLookup(
            pod => DatabaseMembers.MemberOf(pod.Metadata), pod => DatabaseMembers.FaultOf(pod.Metadata));
        var missing = DatabaseMembers.All.Where(member => !faults[member].Contains(null)).ToList();
        var primary = DatabaseMembers.PrimaryOf(ready);
        var hasPrimary = primary is not null && DatabaseMembers.FaultOf(primary.Metadata) is null;
        var isPaused = members.SelectMany(one => one.Pods).Any(pod => IsPaused(pod.Metadata));
        var isComplete = hasPrimary && missing.Count == 0;
        if (isComplete && !isPaused) return null;

        // Only the controller knows that the first copy of a conversion is under way.
        var first = members[0].Item;
        var commitsAlone = cluster.DatabaseServers[(first.Key.Namespace, first.Key.Name)]
            .Any(server => server.Status.Conditions.Find(DatabaseCondition.Serving)?.Reason == DatabaseCondition.Alone);
        var acceptsWrites = DatabaseMembers.AcceptWrites(ready, commitsAlone);
        var sentences = missing.ConvertAll(member => faults[member].FirstOrDefault() is { } fault
            ? $"Member {member}: {fault}." : $"Member {member} is not ready.");
        if (primary is null) sentences.Add("There is no primary.");
        else if (!hasPrimary) sentences.Add("The primary cannot commit.");
        else if (!acceptsWrites) sentences.Add("Writes wait for a standby.");
        else if (!isComplete) sentences.Add("The next fault stops writes.");
        if (isPaused) sentences.Add("Failovers are suspended by a restore that is running or was interrupted.");
        var cause = members.Where(one => missing.Contains(DatabaseMembers.MemberOf(one.Item.Metadata)!))
            .SelectMany(one => causes[one.Item.Key]).FirstOrDefault();
        if (cause is not null) sentences.Add(cause.Reason);
        var rank = acceptsWrites ? ProblemRank.ServicePartlyDown : ProblemRank.ServiceDown;
        var what = acceptsWrites ? NoStandby : NoWrites;
        var verb = isPaused ? "db restart postgres" : "status";
        var command = $"controlplane app {verb} -n {first.Key.Namespace} -a {AppOf(first.Metadata)}";
        return new(first.Key, rank, isComplete ? NoFailover : what, string.Join(' ', sentences), cause?.Output,
            command, cause?.Since ?? cluster.Now)
        {
            Delay = Delay,
            IsStartUnknown = cause is null,
        };
    }

    private static bool IsStoppedByUser(WorkItem member) => member.Progress.Wanted == 0
        && member.Item.Metadata.Annotations?.ContainsKey(DatabaseMembers.StoppedAnnotation) != true;

    // Patroni writes its state into this annotation, as JSON without spaces.
    private static bool IsPaused(ObjectMeta pod) =>
        pod.Annotations?.GetValueOrDefault("status")?.Contains("\"pause\":true", StringComparison.Ordinal) == true;

    private static string? AppOf(ObjectMeta part) => part.Labels?.GetValueOrDefault(AppLabels.App);
}
