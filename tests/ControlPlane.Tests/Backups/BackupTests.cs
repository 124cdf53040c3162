using System.Security.Cryptography;
using System.Text.Json.Nodes;
using ControlPlane.Backups.Clusters;
using ControlPlane.Backups.Storage;
using ControlPlane.Harness;
using ControlPlane.Harness.Images;
using ControlPlane.Tests.ApiServer;
using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Time.Testing;

namespace ControlPlane.Tests.Backups;

public sealed class BackupTests(ServerFixture server) : IClassFixture<ServerFixture>, IDisposable
{
    private static readonly byte[] Identity = AgeKeys.NewPrivate();
    private static readonly string Recipient = AgeKeys.FormatPublic(AgeKeys.PublicOf(Identity));

    private readonly Scratch _scratch = new();
    private readonly FakeTimeProvider _time = new(new DateTimeOffset(2030, 1, 1, 0, 30, 0, TimeSpan.Zero));
    private readonly List<string> _blobs = [];
    private string _storeId = $"{Guid.NewGuid()}";
    private JsonObject? _secret;
    private byte[] _snapshot = [1];
    private bool _isBroken;
    private bool _isOnStore = true;

    private static CancellationToken Stop => TestContext.Current.CancellationToken;

    private BackupSources Sources => new(
        async (output, stop) =>
        {
            await output.WriteAsync(_snapshot, stop);
            if (_isBroken) throw new IOException("lost the quorum");
        },
        () => new Dictionary<string, byte[]> { ["ca.key"] = [2], ["revoked"] = [] },
        _ => Task.FromResult<IReadOnlyList<string>>(_blobs),
        (path, _) => Task.FromResult(File.Exists(path)));

    private BackupSettings Flags => SettingsOf(_scratch.DirectoryPath, Recipient, "@hourly");

    // The hour and minute of each file.
    private string Times => string.Join(' ',
        Directory.GetFiles(_scratch.DirectoryPath).Select(path => Path.GetFileName(path)[22..26]).Order());

    public void Dispose() => _scratch.Dispose();

    [Fact]
    public async Task Successive_leaders_back_up_once_per_slot_and_delete_only_their_own_old_backups()
    {
        File.WriteAllText(_scratch["controlplane-20200101T000000Z-00000000.tar.gz.age"], "");
        foreach (var expected in (string[])["0000 0030", "0000 0030 0100", "0000 0030 0100", "0000 0100 0200"])
        {
            Assert.Equal("3600", (await CheckAsync(NewLeader())).Text("intervalSeconds"));
            Assert.Equal(expected, Times);
            _time.Advance(TimeSpan.FromMinutes(30));
        }
    }

    [Fact]
    public async Task A_cluster_spares_the_backups_of_its_namesake_and_of_the_one_that_it_was_restored_from()
    {
        var storeId = _storeId;
        var original = await new BackupOwnerRecord(() => storeId).GetAsync(server.Host.Client, Stop);
        await CheckAsync(NewLeader());

        // Another cluster whose servers have the same names, and so the same Raft ID.
        await using var namesake = new ServerFixture();
        await namesake.InitializeAsync();
        await BackUpThriceAsync(namesake.Host.Client);
        Assert.Equal("0030 0230 0330", Times);

        _storeId = "restored";
        await BackUpThriceAsync(server.Host.Client);
        Assert.Equal("0030 0230 0330 0530 0630", Times);
        var copy = await new BackupOwnerRecord(() => _storeId).GetAsync(server.Host.Client, Stop);
        Assert.Equal(original.Id, copy.Ancestors[0]);

        async Task BackUpThriceAsync(IResourceClient client)
        {
            for (var count = 0; count < 3; count++)
            {
                _time.Advance(TimeSpan.FromHours(1));
                await NewLeader(Flags, client: client).CheckAsync(Stop);
            }
        }
    }

    [Fact]
    public async Task A_leader_without_flags_reports_that_and_follows_the_setup_until_it_is_disabled()
    {
        await CheckAsync(NewLeader());
        var leader = NewLeader(flags: null);
        Assert.Contains("the leader has no --backup-to", (await CheckAsync(leader)).Text("lastError"));

        var setup = new BackupSetup(null)
        {
            [BackupSetup.Location] = _scratch.DirectoryPath,
            [BackupSetup.Recipients] = Recipient,
        };
        foreach (var expected in (string[])["0030 0031", "0030 0031 0032"])
        {
            setup[BackupSetup.VolumeKeys] = AgeKeys.FormatPrivate(AgeKeys.NewPrivate());
            _secret = new() { ["data"] = setup.ToData() };
            _time.Advance(TimeSpan.FromMinutes(1));
            var status = await CheckAsync(leader);
            Assert.Equal((setup.Version, null), (status.Text("lastSetup"), status.TextOrNull("lastError")));
            Assert.Equal(expected, Times);
        }

        setup[BackupSetup.ClusterRetention] = "0";
        _secret = new() { ["data"] = setup.ToData() };
        Assert.Contains("--retention", (await CheckAsync(leader)).Text("lastError"));
        setup[BackupSetup.Location] = null;
        _secret = new() { ["data"] = setup.ToData() };
        await leader.CheckAsync(Stop);
        Assert.Null(await server.Host.Client.FindAsync(BackupScheduler.StatusKey, Stop));
    }

    [Fact]
    public async Task A_new_key_file_of_volumes_starts_a_backup_that_has_it()
    {
        await CheckAsync(NewLeader());
        _time.Advance(TimeSpan.FromMinutes(1));
        var key = AgeKeys.NewPrivate();
        var status = await CheckAsync(NewLeader(Flags, new(Flags.Location, [key], Retention.OfVolumes)));
        await using var file = File.OpenRead(_scratch[status.Text("lastName")]);
        await StreamPipe.RunAsync(plain => AgeFile.DecryptAsync(file, plain, [Identity], "", Stop),
            plain => BackupArchive.ExtractAsync(plain, _scratch.DirectoryPath, Stop));
        Assert.Equal([key], AgeKeys.ReadFile("", _scratch["pki/volume-backup.keys"]));
    }

    [Fact]
    public async Task A_failure_is_recorded_leaves_no_file_and_is_retried()
    {
        var leader = NewLeader();
        await CheckAsync(leader);
        _time.Advance(TimeSpan.FromMinutes(30));
        _isBroken = true;
        var status = await CheckAsync(leader);
        Assert.Contains("lost the quorum", status.Text("lastError"));
        Assert.Equal("2030-01-01T00:30:00Z", status.Text("lastSuccessTime"));

        _isBroken = false;
        await CheckAsync(leader);
        Assert.Equal("0030", Times);
        _time.Advance(BackupScheduler.RetryInterval);
        Assert.Null((await CheckAsync(leader))["lastError"]);

        _blobs.Add(_scratch["lost"]);
        _time.Advance(TimeSpan.FromHours(1));
        Assert.Contains("lacks 1 image blobs", (await CheckAsync(leader)).Text("lastError"));
        Assert.Equal("0030 0105 0205", Times);
    }

    [Fact]
    public async Task A_backup_without_its_mount_is_an_error_and_displaces_none_on_the_mount()
    {
        var directory = _scratch["backups"];
        var leader = NewLeader(SettingsOf(directory, Recipient, "@hourly"));
        Assert.Contains("file system of the leader's store", (await CheckAsync(leader)).Text("lastWarning"));
        _isOnStore = false;
        Assert.Null((await BackUpAsync())["lastWarning"]);
        var onMount = Directory.GetFiles(directory).Select(Path.GetFileName).Order().ToList();

        Directory.Move(directory, _scratch["mount"]);
        for (var count = 0; count < 3; count++)
        {
            Assert.Contains("lacks its mount", (await BackUpAsync()).Text("lastError"));
        }

        Assert.Equal(2, Directory.GetFiles(directory).Length);
        Assert.Equal(onMount, Directory.GetFiles(_scratch["mount"]).Select(Path.GetFileName).Order());

        Directory.Delete(directory, recursive: true);
        Directory.Move(_scratch["mount"], directory);
        Assert.Null((await BackUpAsync())["lastError"]);

        Task<JsonObject> BackUpAsync()
        {
            _time.Advance(TimeSpan.FromHours(1));
            return CheckAsync(leader);
        }
    }

    [Fact]
    public async Task A_snapshot_of_several_parts_is_reassembled()
    {
        new Random(1).NextBytes(_snapshot = new byte[9 << 20]);
        await StreamPipe.RunAsync(output => BackupArchive.WriteAsync(Sources, output, Stop),
            input => BackupArchive.ExtractAsync(input, _scratch.DirectoryPath, Stop));
        Assert.True(_snapshot.SequenceEqual(File.ReadAllBytes(_scratch["snapshot"])));
        Assert.Equal(UnixFileMode.UserRead | UnixFileMode.UserWrite, File.GetUnixFileMode(_scratch["pki/ca.key"]));
    }

    [Fact]
    public async Task A_corrupt_blob_is_not_extracted()
    {
        var directory = Directory.CreateDirectory(_scratch["blobs/uid"]).FullName;
        foreach (var (named, stored) in ((byte, byte)[])[(1, 1), (2, 3)])
        {
            _blobs.Add($"{directory}/{Convert.ToHexStringLower(SHA256.HashData([named]))}");
            File.WriteAllBytes(_blobs[^1], [stored]);
        }

        await StreamPipe.RunAsync(output => BackupArchive.WriteAsync(Sources, output, Stop),
            input => BackupArchive.ExtractAsync(input, _scratch.DirectoryPath, Stop));
        Assert.Equal([1], File.ReadAllBytes(Assert.Single(Directory.GetFiles(_scratch["registry/blobs/uid"]))));
    }

    [Fact]
    public async Task An_entry_outside_the_layout_is_rejected()
    {
        var archive = new MemoryStream(TestImage.Gzip(TestImage.Layer(TestImage.Text("pki/../x", "x"))));
        await Assert.ThrowsAsync<InvalidDataException>(
            () => BackupArchive.ExtractAsync(archive, _scratch.DirectoryPath, Stop));
        Assert.Empty(Directory.GetFileSystemEntries(_scratch.DirectoryPath));
    }

    [Fact]
    public void Invalid_settings_are_named()
    {
        var setup = new BackupSetup(null)
        {
            [BackupSetup.Location] = "d",
            [BackupSetup.Recipients] = Recipient,
            [BackupSetup.VolumeKeys] = AgeKeys.FormatPrivate(Identity),
        };
        Rejects("must not be on a server", () => setup.ToSettings());
        Rejects("--backup-recipient", () => SettingsOf("d", null, "@daily"));
        Rejects("typo", () => SettingsOf("d", $"{Recipient[..^1]}b", "@daily"));
        Rejects("--backup-schedule", () => SettingsOf("d", Recipient, "0 0 30 2 *"));
        Rejects("s3://BUCKET", () => SettingsOf("gs://b", Recipient, "@daily"));
        Rejects("AWS_ACCESS_KEY_ID", () => S3Location.Parse("s3://b", _ => null));

        static void Rejects(string text, Func<object?> parse) =>
            Assert.Contains(text, Assert.Throws<InputException>(parse).Message);
    }

    [Fact]
    public void The_interval_of_a_weekday_schedule_spans_the_weekend() => Assert.Equal(
        TimeSpan.FromDays(3), SettingsOf("d", Recipient, "0 3 * * 1-5").LongestInterval(_time.Start));

    private static BackupSettings SettingsOf(string location, string? recipient, string schedule) =>
        BackupSettings.Of(new BackupLocation(location), recipient, schedule, new Retention(2));

    private BackupScheduler NewLeader() => NewLeader(Flags);

    private BackupScheduler NewLeader(
        BackupSettings? flags, VolumeBackupSettings? volumeFlags = null, IResourceClient? client = null)
    {
        var owners = new BackupOwnerRecord(() => _storeId);
        var directories = new BackupDirectories(server.Host.FindLocally, owners, _ => _isOnStore, _time);
        return new(new BackupConfiguration(flags, volumeFlags, () => _secret), Sources, owners, directories,
            client ?? server.Host.Client, _time, NullLogger.Instance);
    }

    private async Task<JsonObject> CheckAsync(BackupScheduler leader)
    {
        await leader.CheckAsync(Stop);
        return (await server.Host.Client.GetAsync(BackupScheduler.StatusKey, Stop)).ToDocument().Object("data")!;
    }
}
