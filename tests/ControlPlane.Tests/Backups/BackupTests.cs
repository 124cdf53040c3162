using System.Security.Cryptography;
using System.Text.Json.Nodes;
using ControlPlane.Api.Documents;
using ControlPlane.Harness;
using ControlPlane.Harness.Images;
using ControlPlane.Platform;
using ControlPlane.Server.Backups;
using ControlPlane.Tests.ApiServer;
using ControlPlane.Tooling.Messages;
using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Time.Testing;

namespace ControlPlane.Tests.Backups;

public sealed class BackupTests(ServerFixture server) : IClassFixture<ServerFixture>, IDisposable
{
    private static readonly string Recipient = AgeKeys.FormatPublic(AgeKeys.PublicOf(AgeKeys.NewPrivate()));

    private readonly Scratch _scratch = new();
    private readonly FakeTimeProvider _time = new(new DateTimeOffset(2030, 1, 1, 0, 30, 0, TimeSpan.Zero));
    private readonly Guid _cluster = Guid.NewGuid();
    private readonly List<string> _blobs = [];
    private byte[] _snapshot = [1];
    private bool _isBroken;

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
        Rejects("--backup-recipient", () => BackupSettings.Of("d", null, "@daily", 1));
        Rejects("typo", () => BackupSettings.Of("d", $"{Recipient[..^1]}b", "@daily", 1));
        Rejects("--backup-schedule", () => BackupSettings.Of("d", Recipient, "0 0 30 2 *", 2));
        Rejects("s3://BUCKET", () => BackupSettings.Of("gs://b", Recipient, "@daily", 1));
        Rejects("AWS_ACCESS_KEY_ID", () => S3Location.Parse("s3://b", _ => null));

        static void Rejects(string text, Func<object?> parse) =>
            Assert.Contains(text, Assert.Throws<UsageException>(parse).Message);
    }

    [Fact]
    public void The_interval_of_a_weekday_schedule_spans_the_weekend() => Assert.Equal(
        TimeSpan.FromDays(3), BackupSettings.Of("d", Recipient, "0 3 * * 1-5", 2).LongestInterval(_time.Start));

    private BackupScheduler NewLeader() => new(BackupSettings.Of(_scratch.DirectoryPath, Recipient, "@hourly", 2),
        Sources, _cluster, server.Host.Client, _time, NullLogger.Instance);

    private async Task<JsonObject> CheckAsync(BackupScheduler leader)
    {
        await leader.CheckAsync(Stop);
        return (await server.Host.Client.GetAsync(BackupScheduler.StatusKey, Stop)).ToDocument().Object("data")!;
    }
}
