using ControlPlane.Api.Kinds.DatabaseServers;
using ControlPlane.Api.Kinds.VolumeCopies;
using ControlPlane.Backups.Clusters;

namespace ControlPlane.Backups.Volumes;

/// <summary>The files of one <see cref="BackupHistory"/>. Pure.</summary>
/// <param name="Directory">From <see cref="ClaimBackups.DirectoryOf"/>.</param>
/// <param name="OtherOwner">The ID of the cluster that wrote it, or null if this cluster inherits it.</param>
/// <param name="Backups">At least one, oldest first.</param>
/// <param name="Wal">Its batches, and the markers of its complete backups.</param>
internal sealed record StoredHistory(
    string Directory, string Claim, string? OtherOwner, List<BackupName> Backups, List<WalFile> Wal)
{
    private const int IdLength = 8;

    /// <summary>Any of <see cref="Ids"/> selects it, so one that was printed before a rebuild still does.</summary>
    public string Id => IdOf(Backups[^1].Origin);

    public IEnumerable<string> Ids => Origins.Select(IdOf);

    public IEnumerable<string> Origins => Backups.Select(backup => backup.Origin).Distinct();

    public DateTimeOffset First => Backups[0].Time;

    public DateTimeOffset Last => LastChain?.End ?? Backups[^1].Time;

    public DateTimeOffset? ArchivedSince => Wal.Where(file => file.IsMarker).Min(file => (DateTimeOffset?)file.Time);

    /// <summary>Null unless the archive reaches at least as far as the backups.</summary>
    public WalChain? LastChain { get; } = Wal.Where(file => file.IsMarker).MaxBy(file => file.Time) is { } marker
        && WalChain.From(marker, Wal) is var chain && chain.End >= Backups[^1].Time ? chain : null;

    /// <summary>Splits the files of one claim name by the claim's UID, and joins those with one WAL chain.</summary>
    /// <param name="wal">Of the whole namespace.</param>
    public static IEnumerable<StoredHistory> Of(string directory, string claim, BackupOwner owner,
        List<BackupName> backups, HashSet<BackupName> incomplete, List<WalFile> wal)
    {
        var hash = WalFile.HashOf(claim);
        foreach (var ofOwner in backups.GroupBy(backup => OtherOwnerOf(backup.Owner)))
        {
            var files = wal.FindAll(file => file.Claim == hash && OtherOwnerOf(file.Owner) == ofOwner.Key);
            var markers = files.Where(file => file.IsMarker).ToLookup(file => (file.Time, file.Owner));
            var parts = new List<(List<BackupName> Backups, List<WalFile> Markers)>();
            foreach (var origin in ofOwner.GroupBy(backup => backup.Origin))
            {
                var own = origin.Except(incomplete).SelectMany(backup => markers[(backup.Time, backup.Owner)]).ToList();
                var chains = own.Select(marker => marker.Chain).ToHashSet();
                var joined = parts.FindAll(part => part.Markers.Exists(marker => chains.Contains(marker.Chain)));
                parts.RemoveAll(joined.Contains);
                parts.Add(([.. origin, .. joined.SelectMany(part => part.Backups)],
                    [.. own, .. joined.SelectMany(part => part.Markers)]));
            }

            foreach (var part in parts)
            {
                var chains = part.Markers.Select(marker => marker.Chain).ToHashSet();
                var batches = files.Where(file => !file.IsMarker && chains.Contains(file.Chain));
                yield return new(directory, claim, ofOwner.Key, [.. part.Backups.OrderBy(backup => backup.Time)],
                    [.. part.Markers, .. batches]);
            }
        }

        string? OtherOwnerOf(string id) => owner.Inherits(id) ? null : id;
    }

    public string PathOf(BackupName backup) => ClaimBackups.PrefixOf(Directory, Claim) + backup.Text;

    public BackupName BaseOf(WalChain chain) =>
        Backups.First(backup => backup.Time == chain.Marker.Time && backup.Owner == chain.Marker.Owner);

    public BackupHistory Describe()
    {
        var names = Directory.Split('.', 2);
        return new(Id, names[0], names[^1], Claim, First, Last)
        {
            ClaimUids = [.. Origins.Where(uid => uid != "")],
            BackupCount = Backups.Count,
            Version = DatabaseClaimName.Parse(Claim)?.Version,
            ArchivedSince = ArchivedSince,
            EndsAtGap = LastChain?.HasGap == true,
            IsOfOtherCluster = OtherOwner is not null,
        };
    }

    private string IdOf(string origin) => WalFile.HashOf($"{Directory}/{Claim}/{origin}/{OtherOwner}")[..IdLength];
}
