using ControlPlane.Dashboard.Cluster;

namespace ControlPlane.Server.Notifications;

/// <summary>A problem whose beginning was posted.</summary>
/// <param name="Id">Stays the same while the symptom changes, as it does in a crash loop.</param>
/// <param name="Summary">The subject and the symptom.</param>
internal sealed record Announcement(string Id, bool IsDown, string Summary)
{
    /// <summary>Returns null for a line that <see cref="ToLine"/> did not write.</summary>
    public static Announcement? Parse(string line) =>
        line.Split('\t') is [var id, var state, var summary] ? new(id, state == "down", summary) : null;

    public string ToLine() => $"{Id}\t{(IsDown ? "down" : "up")}\t{Summary}";
}

/// <summary>The problems that have begun or become an outage, and those that have ended.</summary>
internal sealed record ProblemChanges(List<ClusterProblem> Begun, List<Announcement> Ended)
{
    public bool IsEmpty => Begun.Count == 0 && Ended.Count == 0;
}

/// <summary>Decides when a problem has begun and ended, so that each is posted once. Not thread-safe.</summary>
internal sealed class ProblemTracker(IEnumerable<Announcement> open, TimeProvider time)
{
    /// <summary>How long a problem must last. Pods that restart or wait for a moment are no news.</summary>
    public static readonly TimeSpan BeginDelay = TimeSpan.FromSeconds(15);

    /// <summary>How long it must be absent. A crash-looping pod runs between its crashes.</summary>
    public static readonly TimeSpan EndDelay = TimeSpan.FromSeconds(60);

    // One team's problems must not displace another's, and all must fit in a ConfigMap. The others wait their turn.
    private const int OpenPerNamespaceMax = 20;
    private const int OpenMax = 1_000;

    private readonly Dictionary<string, Announcement> _open =
        open.DistinctBy(one => one.Id).ToDictionary(one => one.Id);
    private readonly Dictionary<string, Sightings> _sightings = [];
    private readonly long _startedAt = time.GetTimestamp();

    public IEnumerable<Announcement> Open => _open.Values.OrderBy(one => one.Id, StringComparer.Ordinal);

    /// <summary>Returns what to post. It is returned again until it is passed to <see cref="MarkPosted"/>.</summary>
    /// <param name="problems">All current problems, most important first.</param>
    public ProblemChanges Observe(IEnumerable<ClusterProblem> problems)
    {
        var now = time.GetTimestamp();
        var begun = new List<ClusterProblem>();
        var counts = _open.Keys.CountBy(NamespaceOf).ToDictionary();
        foreach (var problem in problems.DistinctBy(IdOf))
        {
            var id = IdOf(problem);
            var sightings = _sightings[id] = Sighted(_sightings.GetValueOrDefault(id), problem, now);
            if (_open.TryGetValue(id, out var known))
            {
                if (!known.IsDown && HasLasted(sightings.DownSince)) begun.Add(problem);
                continue;
            }

            var count = counts.GetValueOrDefault(NamespaceOf(id));
            var isFull = count >= OpenPerNamespaceMax || _open.Count + begun.Count >= OpenMax;
            if (!HasLasted(sightings.First) || (isFull && !(problem.IsDown && HasRoomForOutage(count)))) continue;
            counts[NamespaceOf(id)] = count + 1;
            begun.Add(problem);
        }

        var ended = Open.Where(one => IsOver(one.Id)).ToList();
        foreach (var id in _sightings.Keys.Where(id => !_open.ContainsKey(id) && IsOver(id)).ToList())
        {
            _sightings.Remove(id);
        }

        return new(begun, ended);

        // Failed Jobs stay until somebody deletes them, and must not hide an outage.
        bool HasRoomForOutage(int count) => count < 2 * OpenPerNamespaceMax && _open.Count + begun.Count < 2 * OpenMax;
    }

    public void MarkPosted(ProblemChanges changes)
    {
        foreach (var problem in changes.Begun)
        {
            _open[IdOf(problem)] = new(IdOf(problem), problem.IsDown, SlackMessage.SummaryOf(problem));
        }

        foreach (var announcement in changes.Ended)
        {
            _open.Remove(announcement.Id);
            _sightings.Remove(announcement.Id);
        }
    }

    // An object can be at risk and down in turn, and those are different problems.
    private static string IdOf(ClusterProblem problem)
    {
        var about = problem.About;
        var isOwnClass = problem.Rank is ProblemRank.BackupFailed or ProblemRank.AtRisk;
        var id = $"{about.Namespace}/{about.Resource.QualifiedName}/{Uri.EscapeDataString(about.Name)}";
        return isOwnClass ? $"{id}/{problem.Rank}" : id;
    }

    private static string NamespaceOf(string id) => id[..Math.Max(0, id.IndexOf('/'))];

    private static Sightings Sighted(Sightings? before, ClusterProblem problem, long now) =>
        new(before?.First ?? now, now, problem.IsDown ? before?.DownSince ?? now : null);

    private bool HasLasted(long? since) => since is { } start && time.GetElapsedTime(start) >= BeginDelay;

    // A new leader has no sighting of the problems that its predecessor posted.
    private bool IsOver(string id) =>
        time.GetElapsedTime(_sightings.GetValueOrDefault(id)?.Last ?? _startedAt) >= EndDelay;

    private sealed record Sightings(long First, long Last, long? DownSince);
}
