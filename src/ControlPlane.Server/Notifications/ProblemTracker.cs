using ControlPlane.Health.Problems;

namespace ControlPlane.Server.Notifications;

/// <summary>The problems that have begun or got worse, and those that have ended.</summary>
internal sealed record ProblemChanges(List<ClusterProblem> Begun, List<Announcement> Ended)
{
    public bool IsEmpty => Begun.Count == 0 && Ended.Count == 0;
}

/// <summary>
/// Decides when the problems of one series of reports have begun and ended, so that each is posted once. Only a report
/// advances its time, so nothing begins or ends while nothing is examined. Not thread-safe.
/// </summary>
internal sealed class ProblemTracker(IEnumerable<Announcement> open, TimeProvider time)
{
    /// <summary>How long a problem must last by default. Pods that restart or wait for a moment are no news.</summary>
    public static readonly TimeSpan BeginDelay = TimeSpan.FromSeconds(15);

    /// <summary>How long its subject must be well. A crash-looping pod runs between its crashes.</summary>
    public static readonly TimeSpan EndDelay = TimeSpan.FromSeconds(60);

    /// <summary>How long a problem must be less severe, for a relapse to be posted.</summary>
    public static readonly TimeSpan ImprovementDelay = TimeSpan.FromHours(1);

    // One team's problems must not displace another's, and all must fit in a ConfigMap. The others wait their turn.
    private const int OpenPerGroupMax = 20;
    private const int OpenMax = 1_000;

    private readonly Dictionary<string, Announcement> _open =
        open.DistinctBy(one => one.Id).ToDictionary(one => one.Id);
    private readonly Dictionary<string, Sightings> _sightings = [];
    private readonly Dictionary<string, TimeSpan> _wellSince = [];
    private readonly List<Announcement> _ended = [];
    private List<(string Id, ClusterProblem Problem)> _current = [];
    private TimeSpan _observedAt;

    public IEnumerable<Announcement> Open => _open.Values.OrderBy(one => one.Id, StringComparer.Ordinal);

    /// <summary>The posted problems that the last report still has.</summary>
    public IEnumerable<ClusterProblem> Lasting =>
        _current.Where(one => _open.ContainsKey(one.Id)).Select(one => one.Problem);

    /// <returns>Whether <see cref="Open"/> has changed.</returns>
    public bool Observe(HealthReport report)
    {
        _observedAt = time.GetUptime();
        _current = [.. report.Problems.Select(problem => (problem.Id, problem)).DistinctBy(one => one.Id)];
        var hasChanged = false;
        foreach (var (id, problem) in _current)
        {
            if (IsNews(problem)) _sightings[id] = Sighted(_sightings.GetValueOrDefault(id), problem.Severity);
            if (!_open.TryGetValue(id, out var known) || !HasImproved(known, problem)) continue;
            var updated = Announcement.Of(problem);
            hasChanged |= updated != known;
            _open[id] = updated;
        }

        foreach (var (id, sightings) in _sightings)
        {
            if (HasLasted(sightings.Last, EndDelay)) _sightings.Remove(id);
        }

        FindEnded(report);
        return hasChanged;
    }

    /// <summary>Returns what to post. It is returned again until it is passed to <see cref="MarkPosted"/>.</summary>
    public ProblemChanges Pending(Silences silences)
    {
        var begun = new List<ClusterProblem>();
        var counts = _open.Keys.CountBy(GroupOf).ToDictionary();
        foreach (var (id, problem) in _current)
        {
            if (!IsNews(problem) || silences.Cover(id, problem.Severity)) continue;
            var sightings = _sightings[id];
            var delay = problem.Delay ?? BeginDelay;
            if (_open.TryGetValue(id, out var known))
            {
                if (IsWorse(problem, known) && HasLasted(sightings.SeveritySince, delay)) begun.Add(problem);
                continue;
            }

            var count = counts.GetValueOrDefault(GroupOf(id));
            if (!HasLasted(sightings.First, delay) || !HasRoom(problem, count, _open.Count + begun.Count)) continue;
            counts[GroupOf(id)] = count + 1;
            begun.Add(problem);
        }

        return new(begun, [.. _ended]);
    }

    public void MarkPosted(ProblemChanges changes)
    {
        foreach (var problem in changes.Begun) _open[problem.Id] = Announcement.Of(problem);
        foreach (var announcement in changes.Ended)
        {
            _open.Remove(announcement.Id);
            _wellSince.Remove(announcement.Id);
        }

        _ended.Clear();
    }

    // Consequences of another problem, queued pods and notices are not posted, but they do keep a posted problem open.
    private static bool IsNews(ClusterProblem problem) =>
        problem is { CausedBy: null, IsQueued: false, IsNotice: false };

    // A Job that could still have recovered has now failed for good.
    private static bool IsWorse(ClusterProblem problem, Announcement known) => problem.Severity > known.Severity
        || (problem.Rank == ProblemRank.JobFailed && !known.Summary.EndsWith(problem.What, StringComparison.Ordinal));

    // Failed Jobs stay until somebody deletes them, and must hide neither an outage nor a group's first problem.
    private static bool HasRoom(ClusterProblem problem, int inGroup, int inAll)
    {
        var factor = problem.IsDown || inGroup == 0 ? 2 : 1;
        return inGroup < factor * OpenPerGroupMax && inAll < factor * OpenMax;
    }

    // The namespace of an object's problem. For a survey's, the rule and the kind or namespace of its subject.
    private static string GroupOf(string id) => id.IndexOf('/') is >= 0 and var slash ? id[..slash] : id;

    private bool HasImproved(Announcement known, ClusterProblem problem) => IsNews(problem)
        && problem.Severity < known.Severity && HasLasted(_sightings[known.Id].SeveritySince, ImprovementDelay);

    private void FindEnded(HealthReport report)
    {
        _ended.Clear();
        var found = _current.Select(one => one.Id).ToHashSet();
        foreach (var announcement in Open)
        {
            var id = announcement.Id;
            if (found.Contains(id)) _wellSince.Remove(id);
            if (found.Contains(id) || !report.IsWell(id)) continue;
            _wellSince.TryAdd(id, _observedAt);
            if (HasLasted(_wellSince[id], EndDelay)) _ended.Add(announcement);
        }
    }

    private Sightings Sighted(Sightings? before, ProblemSeverity severity) => new(before?.First ?? _observedAt,
        _observedAt, severity, before?.Severity == severity ? before.SeveritySince : _observedAt);

    private bool HasLasted(TimeSpan since, TimeSpan delay) => _observedAt - since >= delay;

    private sealed record Sightings(TimeSpan First, TimeSpan Last, ProblemSeverity Severity, TimeSpan SeveritySince);
}
