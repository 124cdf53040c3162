namespace ControlPlane.Backups.Volumes;

/// <summary>A base backup, and the batches that follow it without a gap. Pure.</summary>
/// <param name="HasGap">Whether later batches exist, to which a missing segment blocks the way.</param>
internal sealed record WalChain(WalFile Marker, List<WalFile> Batches, bool HasGap)
{
    private const int RangesShownMax = 8;

    private static readonly TimeSpan Window = TimeSpan.FromDays(7);

    // A base backup gets its marker only once it is stored, but needs the segments since its start.
    private static readonly TimeSpan UploadTimeMax = TimeSpan.FromHours(12);

    public DateTimeOffset End => Batches.Append(Marker).Max(file => file.Time);

    /// <summary>The first segment of each later timeline that it follows. It replaces that of the one before.</summary>
    public IReadOnlyList<long> Switches { get; private init; } = [];

    public static WalChain From(WalFile marker, IEnumerable<WalFile> files) => From(marker, marker.First, files);

    /// <summary>Follows failovers and switchovers, as far as a time needs and the archive allows.</summary>
    /// <param name="time">Null for the end of the archive.</param>
    public WalChain Across(List<WalFile> files, DateTimeOffset? time)
    {
        if (!HasGap || time <= End || Batches is not [.., var last]) return this;
        var first = files.Where(file => !file.IsMarker && file.Chain == Marker.Chain)
            .Where(file => file.Timeline == last.Timeline + 1).Min(file => (long?)file.First);

        // A promoted standby archives the segment of its promotion on both timelines. Without that, one is missing.
        var replaced = first - WalFile.TimelineStep;
        var start = Switches is [.., var earlier] ? earlier : Marker.First + 1;
        if (!(start <= replaced && replaced <= last.Last)) return this;
        var rest = From(Marker, first!.Value, files);
        var batches = Batches.Where(batch => batch.First < replaced).Concat(rest.Batches);
        var longer = rest with { Batches = [.. batches], Switches = [.. Switches, first.Value] };
        return longer.Across(files, time);
    }

    private static WalChain From(WalFile marker, long next, IEnumerable<WalFile> files)
    {
        var batches = new List<WalFile>();
        foreach (var batch in files.Where(file => file.Chain == marker.Chain).OrderBy(file => file.First))
        {
            if (batch.Last is not { } last || last < next) continue;
            if (batch.First > next) return new(marker, batches, HasGap: true);
            batches.Add(batch);
            next = last + 1;
        }

        return new(marker, batches, HasGap: false);
    }

    /// <summary>Returns what a recovery needs.</summary>
    /// <param name="files">Of one claim, and for the end of the archive, of one history.</param>
    /// <param name="time">Null for the end of the archive.</param>
    /// <param name="current">The claim's volume, or null if it has none.</param>
    /// <exception cref="VolumeCopyException">The archive does not reach it. Names the ranges that it has.</exception>
    public static WalChain To(
        DateTimeOffset? time, List<WalFile> files, (string Chain, DateTimeOffset? CreatedAt)? current = null)
    {
        var chains = files.Where(file => file.IsMarker).OrderBy(file => file.Time)
            .Select(marker => From(marker, files)).ToList();
        if (chains.Count == 0)
        {
            throw new VolumeCopyException("this database has no archive; restore a backup, without --time");
        }

        // Until a new volume has a backup, the newest marker is of the history that a restore or an undo has left.
        // A volume that predates all markers is instead the outdated record of a restored cluster.
        if (time is null && current is { } volume && volume.CreatedAt > chains[0].Marker.Time
            && !chains.Exists(one => one.Marker.Chain == volume.Chain))
        {
            throw Rejection("has no backup since the last restore, undo or move", chains);
        }

        var chain = chains.FindLast(one => time is null || one.Marker.Time <= time)?.Across(files, time);
        if (time is null && !chain!.HasGap) return chain;
        if (chain is not null && time <= chain.End)
        {
            // One more, because a commit is written a moment after its time.
            var count = chain.Batches.FindLastIndex(batch => batch.Time <= time) + 3;
            return chain with { Batches = [.. chain.Batches.Take(count)] };
        }

        var problem = chain is { HasGap: true } ? $"has a gap after {chain.End:u}" : $"does not cover {time:u}";
        throw Rejection(problem, chains.ConvertAll(one => one.Across(files, null)));
    }

    /// <summary>
    /// Returns the files to delete, markers first. A marker that stays keeps all its batches. Markers expire once a
    /// later one of their claim covers the window, and then oldest first until the rest fits.
    /// </summary>
    /// <param name="files">This cluster's files of one namespace.</param>
    public static List<WalFile> Expired(List<WalFile> files, long limitBytes, DateTimeOffset now)
    {
        var all = files.Where(file => file.IsMarker).OrderBy(file => file.Time).ToList();
        var superseded = all.Where(marker => marker.Time < now - Window).GroupBy(marker => marker.Claim)
            .SelectMany(older => older.SkipLast(1));
        var markers = all.Except(superseded).ToList();
        var batches = Needed().Union(files.Where(file => !file.IsMarker && file.Time > now - UploadTimeMax)).ToList();
        if (batches.Sum(file => file.SizeBytes) > limitBytes) batches = Needed();
        while (markers.Count > 0 && batches.Sum(file => file.SizeBytes) > limitBytes)
        {
            // A schedule can make thousands of markers.
            markers.RemoveRange(0, Math.Max(1, markers.Count / 20));
            batches = Needed();
        }

        return [.. files.Except(markers).Except(batches).OrderByDescending(file => file.IsMarker)];

        List<WalFile> Needed()
        {
            var starts = markers.GroupBy(marker => marker.Chain, marker => marker.First)
                .ToDictionary(chain => chain.Key, chain => chain.Min());
            return files.FindAll(file => starts.TryGetValue(file.Chain, out var start) && start <= file.Last);
        }
    }

    private static VolumeCopyException Rejection(string problem, List<WalChain> chains)
    {
        var ranges = chains.Where(one => one.End > one.Marker.Time).DistinctBy(one => (one.Marker.Chain, one.End))
            .TakeLast(RangesShownMax).Select(one => $"a time from {one.Marker.Time.AddSeconds(1):u} to {one.End:u}");
        var choices = string.Join(", or ", ranges.Append("a backup"));
        return new VolumeCopyException($"nothing was changed, because the archive {problem}; choose {choices}");
    }
}
