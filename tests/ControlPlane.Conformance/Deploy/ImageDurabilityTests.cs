using System.Globalization;
using System.Text.RegularExpressions;
using ControlPlane.Harness;

namespace ControlPlane.Conformance.Deploy;

public sealed class ImageDurabilityTests : IDisposable
{
    private readonly Scratch _scratch = new();

    public ImageDurabilityTests() => BusyBoxImage.Build().Save(_scratch["base.tar"], "web:1");

    public void Dispose() => _scratch.Dispose();

    [SlowFact]
    public async Task Replacing_servers_never_discards_the_last_copy_of_an_image()
    {
        await using var group = await Operator.LaunchAsync(_scratch, 4);
        string[] members = ["--initial-cluster", group.List("s1", "s2", "s3")], small = ["--registry-quota", "100Ki"];
        await Task.WhenAll(group.StartAsync("s1", members), group.StartAsync("s2", members),
            group.StartAsync("s3", [.. members, .. small]));
        await group.OkAsync("s1", "image", "push", "base.tar");
        await Eventually.BecomesAsync(() => group.DoctorAsync("s1"), report => Regex.IsMatch(
            report, @"error +images: server s3 lacks 1 image blobs\s.*raise --registry-quota"));
        Assert.Matches("s3 .*reachable, lacks 1 image blobs", await group.OkAsync("s2", "member", "list"));
        Assert.Contains("would have default/web:1 (s3: the registry's quota",
            await group.RejectedAsync("s3", "member", "remove", "s1"));

        // A dead server can be removed while another has the image. Then only s1 has it.
        await group.StopAsync("s2");
        await Eventually.BecomesAsync(
            () => group.OkAsync("s1", "member", "list"), table => table.Contains("leader     reachable"));
        await group.OkAsync("s1", "member", "remove", "s2");
        await group.OkAsync("s1", "member", "add", "s4", "--peer-address", group.PeerAddress("s4"));
        await group.StartAsync("s4", ["--join", group.List("s1", "s3"), .. small]);
        Assert.Contains("s4 lacks", await group.RejectedAsync("s1", "member", "promote", "s4"));

        await Task.WhenAll(group.StopAsync("s3"), group.StopAsync("s4"));
        await Task.WhenAll(group.StartAsync("s3", members), group.StartAsync("s4"));
        await group.OkAsync("s1", "member", "promote", "s4", "--wait", "60");
        Assert.Equal(BlobsOf(group, "s1"), BlobsOf(group, "s4"));
        var id = Regex.Match(await group.OkAsync("s3", "member", "list"), @"s1 +(\w+)").Groups[1].Value;
        await group.OkAsync("s3", "member", "remove", id);
        Assert.Equal(BlobsOf(group, "s1"), BlobsOf(group, "s3"));

        // With every copy gone, the doctor names the image.
        foreach (var name in (string[])["s3", "s4"]) Directory.Delete($"{group.Data(name)}/registry/blobs", true);
        await Eventually.BecomesAsync(() => group.DoctorAsync("s3"),
            report => report.Contains("no reachable server has 4 blobs of default/web:1"));
    }

    [SlowFact]
    public async Task A_backup_repairs_a_corrupt_blob_and_a_restore_names_incomplete_images()
    {
        await using var group = await Operator.LaunchAsync(_scratch, 2);
        Directory.CreateDirectory(_scratch["backups"]);
        string[] flags =
        [
            "--initial-cluster", group.List("s1", "s2"), "--backup-to", _scratch["backups"], "--backup-retention", "1",
            "--backup-recipient", (await group.RunAsync("backup", "keygen", "backup.key")).Output.Trim(),
            "--backup-schedule", "@every 3s",
        ];
        await Task.WhenAll(group.StartAsync("s1", flags), group.StartAsync("s2", flags));
        await group.OkAsync("s1", "image", "push", "base.tar");
        var leader = (await group.RolesAsync("s1")).Single(member => member.Value == "leader").Key;
        var intact = File.ReadAllBytes(LayerOf(leader));
        Corrupt(leader);
        await Eventually.BecomesAsync(() => Task.FromResult(HasLayer(leader, intact)), isRepaired => isRepaired);

        // The first backup may still be running, and its snapshot may be older than the push.
        var repairedAt = DateTimeOffset.UtcNow;
        await Eventually.UntilAsync(() => Backups().Any(backup => StartTimeOf(backup) > repairedAt),
            () => $"no backup started after {repairedAt:u}: {string.Join(", ", Backups())}");

        // Once no copy is intact, the last complete backup outlives the retention.
        Corrupt(leader == "s1" ? "s2" : "s1");
        Corrupt(leader);
        await Eventually.BecomesAsync(() => Task.FromResult(Backups().Length), count => count >= 3);
        await Task.WhenAll(group.StopAsync("s1"), group.StopAsync("s2"));

        Assert.Equal(0, (await RestoreAsync(Backups().Min()!, "good")).ExitCode);
        Assert.True(HasLayer("good", intact));
        var verified = await RestoreAsync(Backups().Max()!, "bad", "--dry-run");
        Assert.Equal(1, verified.ExitCode);
        Assert.Contains("missing or corrupt blobs of default/web:1", verified.Error);
        var restored = await RestoreAsync(Backups().Max()!, "bad");
        Assert.Equal(0, restored.ExitCode);
        Assert.Contains("warning: the backup has missing or corrupt blobs of default/web:1", restored.Error);

        string[] Backups() => Directory.GetFiles(_scratch["backups"], "*.age");

        Task<Finished> RestoreAsync(string backup, string data, params string[] more) => group.RunAsync(["backup",
            "restore", backup, "--identity", "backup.key", "--data", data, "--name", "n", "--initial-cluster",
            "n=127.0.0.1:7000", .. more]);
    }

    private static List<string> BlobsOf(Operator group, string server) =>
        [.. Directory.GetFiles($"{group.Data(server)}/registry/blobs", "*", SearchOption.AllDirectories)
            .Select(path => Path.GetFileName(path)).Order()];

    private static DateTimeOffset StartTimeOf(string backup)
    {
        var time = Path.GetFileName(backup).Split('-')[1];
        return DateTimeOffset.ParseExact(time, "yyyyMMddTHHmmssK", CultureInfo.InvariantCulture);
    }

    private string LayerOf(string server) => new DirectoryInfo(_scratch[$"{server}/registry/blobs"])
        .GetFiles("*", SearchOption.AllDirectories).MaxBy(file => file.Length)!.FullName;

    private void Corrupt(string server)
    {
        using var file = File.OpenHandle(LayerOf(server), access: FileAccess.Write, share: FileShare.ReadWrite);
        RandomAccess.Write(file, "corrupt"u8, 100);
    }

    private bool HasLayer(string server, byte[] intact)
    {
        try
        {
            return File.ReadAllBytes(LayerOf(server)).AsSpan().SequenceEqual(intact);
        }
        catch (FileNotFoundException)
        {
            // The server is replacing it.
            return false;
        }
    }
}
