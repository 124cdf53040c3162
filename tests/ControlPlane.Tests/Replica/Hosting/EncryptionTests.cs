using ControlPlane.Harness;
using ControlPlane.Replica;
using ControlPlane.Replica.Hosting;
using ControlPlane.Replica.Offline;

namespace ControlPlane.Tests.Replica.Hosting;

/// <summary>Tests encryption at rest on real files.</summary>
public sealed class EncryptionTests
{
    private const string Secret = "/registry/core/secrets/default/db", Password = "correct horse battery staple";

    private readonly StoreEncryption _keys = new("test.keys");
    private readonly EncryptionKey _first = EncryptionKey.Generate(), _second = EncryptionKey.Generate();

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Fact]
    public void An_envelope_opens_only_unaltered_and_in_its_context()
    {
        var envelope = _first.Seal("data"u8, "here"u8);
        Assert.Equal("data"u8.ToArray(), _first.Open(envelope, "here"u8));
        Assert.NotEqual(envelope, _first.Seal("data"u8, "here"u8));
        Assert.Throws<InvalidDataException>(() => _first.Open(envelope, "there"u8));
        for (var i = 0; i < envelope.Length; i++)
        {
            var altered = envelope.ToArray();
            altered[i] ^= 1;
            Assert.Throws<InvalidDataException>(() => _first.Open(altered, "here"u8));
            Assert.Throws<InvalidDataException>(() => _first.Open(envelope.AsSpan(0, i), "here"u8));
        }
    }

    [Fact]
    public async Task Reencryption_leaves_no_plaintext_and_nothing_that_needs_the_earlier_key()
    {
        await using var group = await HostGroup.StartAsync(1, options => options with { Encryption = _keys });
        await group.UntilAsync("the floor without a key", () => group[0].VersionFloor == VersionLevel.Previous);
        await group.PutCommittedAsync(0, Secret, Password);
        await group.StopAsync(0);
        Assert.True(Contains(group.DataDirectory(0), HostGroup.Bytes(Password)));
        await group.StartAsync(0);

        foreach (var key in new[] { _first, _second })
        {
            _keys.Replace([_first, _second], key.Id);
            await group.UntilAsync("the floor", () => group[0].VersionFloor == VersionLevel.Previous);
            Assert.Null(group[0].EncryptedWith);
            await group[0].ReencryptAsync(Token);
            Assert.Equal(key.Id, group[0].EncryptedWith);
            await group.PutCommittedAsync(0, Secret + key.Id, Password);
        }

        var hash = group[0].Latest.StateHash;
        await group.StopAsync(0);
        Assert.False(Contains(group.DataDirectory(0), HostGroup.Bytes(Password)));
        Assert.False(Contains(group.DataDirectory(0), Convert.FromHexString(_first.Id)));
        _keys.Replace([], null);
        var missing = await Assert.ThrowsAsync<UnusableDataDirectoryException>(() => group.StartAsync(0));
        Assert.Contains($"key {_second.Id}, which is not in test.keys", missing.Message);
        _keys.Replace([_second], _second.Id);
        await group.StartAsync(0);
        Assert.Equal((hash, _second.Id), (group[0].Latest.StateHash, group[0].EncryptedWith));
    }

    [Fact(Explicit = true)]
    [Trait("Speed", "Slow")]
    public async Task An_encrypted_snapshot_reaches_a_peer()
    {
        _keys.Replace([_first], _first.Id);
        await using var group = await HostGroup.StartAsync(3, options => options with
        {
            Encryption = _keys,
            SnapshotEntries = 4,
            KeptEntries = 1,
        });
        await group.UntilAsync("the floor", () => group[2].VersionFloor == VersionLevel.Previous);

        await group.StopAsync(2);
        await WriteAsync(Password);
        await group.StartAsync(2);
        await group.UntilAsync("the catch-up", () => HostGroup.Value(group[2].Latest, Secret + 19) == Password);
        Assert.Equal(Password, HostGroup.Value(group[2].Latest, Secret + 0));
        await group.StopAsync(2);
        Assert.False(Contains(group.DataDirectory(2), HostGroup.Bytes(Password)));

        async Task WriteAsync(string value)
        {
            var leader = await group.LeaderAsync();
            for (var i = 0; i < 20; i++) await group.PutCommittedAsync(leader, Secret + i, value);
        }
    }

    [Fact]
    public async Task A_saved_snapshot_restores_without_the_key_and_a_forced_cluster_stays_encrypted()
    {
        using var scratch = new Scratch();
        _keys.Replace([_first], _first.Id);
        await using var group = await HostGroup.StartAsync(1, options => options with { Encryption = _keys });
        await group.UntilAsync("the floor", () => group[0].VersionFloor == VersionLevel.Previous);
        await group.PutCommittedAsync(0, Secret, Password);
        await using (var file = File.Create(scratch["saved"])) await group[0].WriteSnapshotAsync(file, Token);

        Assert.Equal(_first.Id, SnapshotFile.Inspect(scratch["saved"]).EncryptionKeyId);
        RestorePlan.Of(scratch["saved"], "r", [new("r", "127.0.0.1:7")], "").Execute(scratch["r"]);
        var restored = new ReplicaOptions { Name = "r", DataDirectory = scratch["r"] };
        await Assert.ThrowsAsync<UnusableDataDirectoryException>(() => ReplicaHost.OpenAsync(restored, Token));
        Assert.Throws<UnusableDataDirectoryException>(() => ForcedCluster.Create(scratch["r"], "r", null, default));
        ForcedCluster.Create(scratch["r"], "r", null, default, _keys);
        Assert.False(Contains(scratch.DirectoryPath, HostGroup.Bytes(Password)));
        await using var host = await ReplicaHost.OpenAsync(restored with { Encryption = _keys }, Token);
        Assert.Equal(Password, HostGroup.Value(host.Latest, Secret));
    }

    private static bool Contains(string directory, byte[] bytes) =>
        Directory.EnumerateFiles(directory, "*", SearchOption.AllDirectories)
            .Any(path => File.ReadAllBytes(path).AsSpan().IndexOf(bytes) >= 0);
}
