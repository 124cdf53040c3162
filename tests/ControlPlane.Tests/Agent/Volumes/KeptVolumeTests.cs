using System.Collections.Immutable;
using ControlPlane.Agent.Usage;
using ControlPlane.Agent.Volumes;
using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Api.Kinds.PersistentVolumes;
using ControlPlane.Api.Kinds.VolumeCopies;
using ControlPlane.Api.Views;
using ControlPlane.Harness;
using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Time.Testing;

namespace ControlPlane.Tests.Agent.Volumes;

public sealed class KeptVolumeTests : IAsyncDisposable
{
    private readonly Scratch _scratch = new();
    private readonly FakeTimeProvider _time = new();
    private readonly List<string> _events = [];
    private readonly TaskSupervisor _tasks = new(NullLogger.Instance, TimeProvider.System);

    private VolumeDirectories Directories => new(_scratch.DirectoryPath);

    private string Claims => string.Join(' ', Directories.Kept.List().Select(kept => kept.Claim));

    public async ValueTask DisposeAsync()
    {
        await _tasks.DisposeAsync();
        _scratch.Dispose();
    }

    [Fact]
    public void A_removed_volume_keeps_its_files_for_three_days()
    {
        Remove("red", "a", (LocalVolumeAnnotations.NamespaceUid, "uid-of-red"));
        var kept = Assert.Single(Directories.Kept.List());
        Assert.Equal("uid-of-red", kept.NamespaceUid);
        Assert.Equal(1 << 20, new FileInfo($"{Directories.Kept.PathOf(kept)}/data").Length);
        Assert.Empty(Directories.Names());

        _time.Advance(TimeSpan.FromHours(71));
        Collector(roomCount: 9).EraseExpired();
        Assert.Equal("a", Claims);
        _time.Advance(TimeSpan.FromHours(2));
        Collector(roomCount: 9).EraseExpired();
        Assert.Empty(Directory.GetFileSystemEntries(Directories.Root));
    }

    [Fact]
    public void A_disposable_volume_is_erased_and_one_of_an_unknown_team_belongs_to_no_namespace()
    {
        Remove("red", "cache", (LocalVolumeAnnotations.Disposable, "true"));
        Assert.Empty(Directory.GetFileSystemEntries(Directories.Root));
        Remove("red", "a");
        Assert.Equal("uid-of-a", Assert.Single(Directories.Kept.List()).NamespaceUid);
    }

    [Fact]
    public void Under_pressure_a_team_that_deletes_claims_in_a_loop_loses_only_its_own()
    {
        Remove("blue", "old");
        foreach (var claim in "abcd") Remove("red", $"{claim}");
        Assert.Null(Collector(roomCount: 3).Reclaim(_ => []));
        Assert.Equal("old c d", Claims);
        Assert.Contains("red/a", _events[0]);
    }

    [Fact]
    public void Scratch_files_count_toward_the_share_of_their_team()
    {
        Remove("red", "a");
        Remove("red", "b");
        Remove("blue", "c");
        Assert.Equal("blue", Collector(roomCount: 0).Reclaim(_ => [("blue", 9 << 20)]));
        Assert.Equal("a b", Claims);
    }

    [Fact]
    public void A_team_that_fills_a_live_claim_loses_its_own_copies_and_no_others()
    {
        Fill(VolumeOf("blue", "large"), sizeMiB: 9);
        Remove("blue", "a");
        Remove("blue", "b");
        Remove("red", "c");
        Fill(VolumeOf("red", "filled"), sizeMiB: 4);
        var collector = Collector(roomCount: 0);
        Assert.Null(collector.Reclaim(_ => []));

        // The growth shows only at the next measurement.
        Fill(VolumeOf("red", "filled"), sizeMiB: 6);
        Assert.Null(collector.Reclaim(_ => []));
        Assert.Equal("a b c", Claims);
        _time.Advance(TimeSpan.FromMinutes(1));
        Assert.Equal("red", collector.Reclaim(_ => []));
        Assert.Equal("a b", Claims);
    }

    [Fact]
    public void A_larger_live_claim_does_not_shield_a_team_that_deletes_claims_in_a_loop()
    {
        Fill(VolumeOf("blue", "large"), sizeMiB: 9);
        Remove("blue", "old");
        foreach (var claim in "ab") Remove("red", $"{claim}");
        var collector = Collector(roomCount: 1);
        collector.Reclaim(_ => []);
        foreach (var claim in "cd") Remove("red", $"{claim}");
        collector.Reclaim(_ => []);
        Assert.Equal("old", Claims);
    }

    [Theory]
    [InlineData("v0.7.0", false)]
    [InlineData("v0.8.0-dev", true)]
    [InlineData("v0.10.0", true)]
    public void No_volume_is_released_to_an_agent_that_would_erase_it(string version, bool isSupported)
    {
        var info = new NodeSystemInfo { KubeletVersion = version };
        Assert.Equal(isSupported, KeptVolume.IsSupportedBy(new Node { Status = new() { NodeInfo = info } }));
    }

    private KeptVolumeCollector Collector(int roomCount) =>
        new(Directories, (_, message) => _events.Add(message), _tasks, _time)
        {
            FindShortage = _ => Directories.Kept.List().Count > roomCount ? new DiskShortage(false, 1 << 20) : null,
        };

    private void Remove(string team, string claim, params (string Key, string Value)[] marks)
    {
        var volume = VolumeOf(team, claim, marks);
        Fill(volume, sizeMiB: 1);
        Assert.True(Directories.Remove(volume, _time.GetUtcNow()));
        _time.Advance(TimeSpan.FromSeconds(1));
    }

    private void Fill(PersistentVolume volume, int sizeMiB) =>
        File.WriteAllBytes($"{Directories.Ensure(volume, wasUsed: false)}/data", new byte[sizeMiB << 20]);

    private static PersistentVolume VolumeOf(string team, string claim, params (string Key, string Value)[] marks)
    {
        var annotations = marks.ToImmutableDictionary(mark => mark.Key, mark => mark.Value);
        var owner = new ObjectReference { Namespace = team, Name = claim };
        return new PersistentVolume
        {
            Metadata = new() { Name = claim, Uid = $"uid-of-{claim}", Annotations = annotations },
            Spec = new() { Csi = new("local", claim), ClaimRef = owner },
        };
    }
}
