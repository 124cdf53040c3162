using ControlPlane.Api.Kinds.DatabaseServers;
using ControlPlane.Api.Kinds.VolumeCopies;
using ControlPlane.Backups.Clusters;

namespace ControlPlane.Backups.Volumes;

/// <summary>What a restore reads.</summary>
/// <param name="Chain">Null if the backup is all.</param>
internal sealed record RestorePoint(StoredHistory History, BackupName Backup, WalChain? Chain, List<string> Warnings);

/// <summary>The claim that has the name of a restore's source now.</summary>
/// <param name="Volume">See <see cref="WalChain.To"/>.</param>
internal sealed record LiveClaim(
    string Uid, DateTimeOffset CreatedAt, (string Chain, DateTimeOffset? CreatedAt)? Volume)
{
    /// <summary>When a restore gave it the data of another claim, or null.</summary>
    public DateTimeOffset? RestoredAt { get; init; }
}

/// <summary>Finds a <see cref="RecoveryTarget"/> among histories, and rejects one that is ambiguous. Pure.</summary>
/// <param name="related">What the reader may restore of the target's claim, and of its other major versions.</param>
internal sealed class HistoryChoice(List<StoredHistory> related, LiveClaim? live, DateTimeOffset now)
{
    private const int ChoicesShownMax = 5;

    // Whoever has used a claim for this long has noticed if it lacks its predecessor's data.
    private static readonly TimeSpan AmbiguousPeriod = TimeSpan.FromDays(7);

    /// <summary>Whether an earlier namespace with this name has backups of the claim, which it may not read.</summary>
    public bool HasHiddenPredecessor { get; init; }

    /// <exception cref="VolumeCopyException">The storage lacks the target, or it is ambiguous.</exception>
    public RestorePoint Choose(RecoveryTarget target)
    {
        var warnings = new List<string>();
        var named = related.Where(one => one.Claim == target.Claim).OrderBy(one => one.Last).ToList();
        var candidates = named.FindAll(
            one => target.History is null ? one.OtherOwner is null : one.Ids.Contains(target.History));
        if (candidates.Count == 0) throw Missing(target);
        if (target.Time is { } time) return At(time, candidates);

        var history = candidates[^1];
        if (target.History is null)
        {
            RequireNoLaterVersion(history);
            if (RequireNoPredecessor(target.Claim) is { } warning) warnings.Add(warning);
            if (named[^1].OtherOwner is not null && named[^1].Last > history.Last)
            {
                warnings.Add($"another copy of this cluster wrote later data; to use it, choose {Describe(named[^1])}");
            }
        }

        if (history.LastChain is null)
        {
            warnings.Add($"the last backup is of {history.Last:u}; any later change is missing (history {history.Id})");
            return new(history, history.Backups[^1], null, warnings);
        }

        var isLive = target.History is null || history.Origins.Contains(live?.Uid);
        var chain = WalChain.To(null, history.Wal, isLive ? live?.Volume : null);
        warnings.Add($"the archive ends at {chain.End:u}; any later commit is missing (history {history.Id})");
        return new(history, history.BaseOf(chain), chain, warnings);
    }

    /// <summary>Rejects the latest state of a young claim that may be an empty successor.</summary>
    /// <returns>A warning if an older claim has a predecessor, or null.</returns>
    public string? RequireNoPredecessor(string claim)
    {
        var all = related.Where(one => one.Claim == claim && one.OtherOwner is null).OrderBy(one => one.Last).ToList();
        if (all is not [.., var newest]) return null;
        var own = newest.Origins.Contains(live?.Uid) ? live : null;
        var startedAt = own?.CreatedAt < newest.First ? own.CreatedAt : newest.First;
        if (now - startedAt > AmbiguousPeriod || own?.RestoredAt < newest.Backups[^1].Time)
        {
            return all is [.., var earlier, _] ? $"an earlier claim with this name has {Describe(earlier)}" : null;
        }

        if (all.Count > 1)
        {
            throw Rejection($"claim {claim} was recreated, so its latest state may lack the earlier data", all);
        }

        return !HasHiddenPredecessor ? null : throw Rejection("an earlier namespace with this name has backups of "
            + $"claim {claim}, which an administrator can open with `controlplane backup grant`", all);
    }

    private static RestorePoint At(DateTimeOffset time, List<StoredHistory> candidates)
    {
        var covering = candidates.FindAll(one => one.First <= time && time <= one.Last);
        if (covering.Count > 1) throw Rejection($"several histories cover {time:u}", covering);
        if (DatabaseClaimName.Parse(candidates[0].Claim)?.Engine == "postgres")
        {
            var chain = WalChain.To(time, [.. candidates.SelectMany(one => one.Wal)]);
            var history = candidates.First(one => one.Wal.Contains(chain.Marker));
            return new(history, history.BaseOf(chain), chain, []);
        }

        var points =
            from one in candidates
            from backup in one.Backups
            where backup.Time <= time
            select new RestorePoint(one, backup, null, [$"the last backup before that time is of {backup.Time:u}"]);
        return points.MaxBy(point => point.Backup.Time) ?? throw Rejection($"no backup precedes {time:u}", candidates);
    }

    private static string Describe(StoredHistory history) =>
        $"a time from {(history.ArchivedSince ?? history.First).AddSeconds(1):u} to {history.Last:u} of "
        + $"{history.Claim} (--history {history.Id})";

    private static VolumeCopyException Rejection(string problem, IEnumerable<StoredHistory> choices)
    {
        var listed = choices.OrderBy(one => one.Last).TakeLast(ChoicesShownMax).Select(Describe);
        return new($"nothing was changed, because {problem}; choose {string.Join(", or ", listed)}");
    }

    // After an undo, the later data is that of the lower version.
    private void RequireNoLaterVersion(StoredHistory history)
    {
        var later = related.FindAll(
            one => one.Claim != history.Claim && one.OtherOwner is null && one.Last > history.Last);
        if (later.Count > 0) throw Rejection("another major version has later data", [history, .. later]);
    }

    private VolumeCopyException Missing(RecoveryTarget target)
    {
        var what = target.History is null ? "no backups" : $"no history {target.History}";
        var problem = $"the storage has {what} of claim {target.Claim} that this namespace may read";
        return related.Count > 0 ? Rejection(problem, related) : new($"nothing was changed, because {problem}; see "
            + "`controlplane backup histories`. Those of a deleted namespace need `controlplane backup grant`");
    }
}
