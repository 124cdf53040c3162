using System.Globalization;
using System.Text.RegularExpressions;
using ControlPlane.Api.Kinds.Namespaces;
using ControlPlane.Api.Kinds.PersistentVolumes;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Quantities;
using ControlPlane.Backups.Clusters;
using ControlPlane.Backups.Storage;
using ControlPlane.Databases.Engines;

namespace ControlPlane.Backups.Volumes;

/// <summary>Moves WAL from the volumes of one namespace to its archive, and prunes that. Not thread-safe.</summary>
internal sealed partial class WalShipper(TimeProvider time)
{
    private const string LimitAnnotation = "controlplane.dev/wal-archive-limit";
    private const long DefaultLimitBytes = 50L << 30;

    // A busy database must leave time for the namespace's others.
    private const int BatchesPerRoundMax = 4;

    // A week of one busy database is 10,000 files, which are too many to list in every round.
    private static readonly TimeSpan ListingAgeMax = TimeSpan.FromMinutes(10);

    private List<WalFile> _files = [];
    private TimeSpan? _listedAt;

    public enum Coverage
    {
        Complete,
        NoBase,
        Gap,
    }

    /// <param name="operation">Its item is the claim under which the database is archived.</param>
    /// <param name="volume">The pod's.</param>
    public async Task<Coverage> ShipAsync(VolumeOperation operation, VolumeAgents agents, Pod pod,
        PersistentVolume volume, Namespace team, VolumeBackupSettings settings, BackupOwner owner)
    {
        var stop = operation.Stop;
        var chain = DatabaseVolumes.ChainOf(volume, pod);
        var timeline = DatabaseVolumes.TimelineOf(pod);
        using var storage = settings.StorageOf(WalFile.PrefixOf(team));
        var output = await SealAsync(stored: "");
        var count = 0;
        for (; count < BatchesPerRoundMax && BatchName().Match(output) is { Success: true } name; count++)
        {
            var numbers = name.Groups[1].Captures.Select(one => long.Parse(one.Value, CultureInfo.InvariantCulture))
                .ToList();
            var seconds = Math.Min(numbers[2], time.GetUtcNow().AddMinutes(1).ToUnixTimeSeconds());
            var batch = new WalFile(DateTimeOffset.FromUnixTimeSeconds(seconds), owner.Id,
                WalFile.HashOf(operation.Item.Name), chain, numbers[0], numbers[1]);
            _files.Add(batch with { SizeBytes = await UploadAsync(volume, name.Value, batch.Name) });
            output = await SealAsync(stored: name.Value);
        }

        var isStale = !(time.GetUptime() - _listedAt < ListingAgeMax)
            || CoverageOf(chain, timeline, owner) != Coverage.Complete;
        if (isStale || (count > 0 && Expired(team, owner).Count > 0))
        {
            // Only a current listing has the markers of the newest backups.
            _files = await WalFile.ListAsync(storage, stop);
            _listedAt = time.GetUptime();
            var expired = Expired(team, owner);
            _files = [.. _files.Except(expired)];
            foreach (var file in expired) await storage.DeleteAsync(file.Name, stop);
        }

        return output.Contains("dropped") ? Coverage.Gap : CoverageOf(chain, timeline, owner);

        Task<string> SealAsync(string stored) => agents.ExecAsync(pod, DatabaseEngine.Postgres.Name,
            DatabaseEngine.CommandOf(DatabaseEngine.Postgres.Script("seal"), stored));

        async Task<long> UploadAsync(PersistentVolume source, string directory, string file)
        {
            var sizeBytes = 0L;
            await StreamPipe.RunAsync(
                encrypted => StreamPipe.RunAsync(ExportAsync,
                    plain => AgeFile.EncryptAsync(plain, encrypted, settings.Recipients, stop)),
                encrypted => StreamPipe.CountAsync(
                    encrypted, total => sizeBytes = total, counted => storage.WriteAsync(file, counted, stop), stop));
            return sizeBytes;

            // If another leader has stored and deleted the batch meanwhile, a part must not overwrite the whole.
            async Task ExportAsync(Stream plain)
            {
                await agents.ExportAsync(source, plain, $"outbox/{directory}");
                if (!(await SealAsync(stored: "")).Contains(directory)) throw new IOException($"{directory} vanished");
            }
        }
    }

    private Coverage CoverageOf(string chain, long timeline, BackupOwner owner)
    {
        // A restored cluster needs a base backup of its own, since its retention sees only its own markers.
        var marker = _files.Where(file => file.IsMarker && file.Chain == chain && file.Owner == owner.Id)
            .MaxBy(file => file.First);

        // The scripts before revision 5 do not follow a failover to its new timeline.
        if (marker is null || marker.Timeline < timeline) return Coverage.NoBase;
        return WalChain.From(marker, _files).HasGap ? Coverage.Gap : Coverage.Complete;
    }

    private List<WalFile> Expired(Namespace team, BackupOwner owner)
    {
        var limitBytes = DefaultLimitBytes;
        if (team.Metadata.Annotations?.GetValueOrDefault(LimitAnnotation) is { } text)
        {
            limitBytes = Quantity.TryParse(text, out var limit) && limit.Value >= 1 << 20 ? limit.Value
                : throw new VolumeCopyException($"set the namespace's {LimitAnnotation} to a size such as 50Gi");
        }

        return WalChain.Expired(_files.FindAll(file => file.Owner == owner.Id), limitBytes, time.GetUtcNow());
    }

    [GeneratedRegex("batch(?:-([0-9]{1,18})){3}")]
    private static partial Regex BatchName();
}
