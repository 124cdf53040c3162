using ControlPlane.Backups.Storage;
using ControlPlane.Harness;
using ControlPlane.Harness.Images;

namespace ControlPlane.Tests.Backups;

public sealed class AgeFileTests
{
    private static CancellationToken Stop => TestContext.Current.CancellationToken;

    [Theory]
    [InlineData(0)]
    [InlineData(65_535)]
    [InlineData(65_536)]
    [InlineData(65_537)]
    [InlineData(131_072)]
    public async Task The_age_tool_reads_our_files_and_keys_and_we_read_its(int size)
    {
        Assert.SkipWhen(TestImage.FindBinary("age") is null, "age is not installed");
        using var scratch = new Scratch();
        var plain = new byte[size];
        var key = AgeKeys.NewPrivate();
        new Random(size).NextBytes(plain);
        File.WriteAllText(scratch["ours.key"], AgeKeys.FormatPrivate(key));
        File.WriteAllBytes(scratch["ours.age"], await EncryptAsync(plain, AgeKeys.NewPrivate(), key));
        var result = await BinaryProcess.RunAsync("sh", scratch.DirectoryPath, null, ["-ec", """
            age -d -i ours.key ours.age > plain
            age-keygen -o its.key
            age -e -i its.key plain > its.age
            age-keygen -y ours.key
            """]);
        Assert.True(result.ExitCode == 0, $"{result}");
        Assert.Equal(AgeKeys.PublicOf(key), AgeKeys.ParsePublic(result.Output.Trim()));
        var its = AgeKeys.ParsePrivate(File.ReadAllLines(scratch["its.key"])[^1])!;
        Assert.Equal(plain, await DecryptAsync(File.ReadAllBytes(scratch["its.age"]), its));
    }

    [Fact]
    public async Task A_wrong_key_and_every_changed_missing_or_added_byte_are_detected()
    {
        var key = AgeKeys.NewPrivate();
        var file = await EncryptAsync([1, 2, 3], key);
        var wrongKey = await Assert.ThrowsAsync<InvalidDataException>(() => DecryptAsync(file, AgeKeys.NewPrivate()));
        Assert.EndsWith("check --key-file", wrongKey.Message);
        var withoutLastChunk = (await EncryptAsync(new byte[65_537], key))[..^17];
        List<byte[]> damaged = [[.. file, 0], withoutLastChunk];
        for (var at = 0; at < file.Length; at++)
        {
            damaged.Add(file[..at]);
            damaged.Add([.. file[..at], (byte)(file[at] ^ 1), .. file[(at + 1)..]]);
        }

        foreach (var bytes in damaged) await Assert.ThrowsAsync<InvalidDataException>(() => DecryptAsync(bytes, key));
    }

    [Fact]
    public async Task An_armored_file_is_named_as_such()
    {
        var error = await Assert.ThrowsAsync<InvalidDataException>(
            () => DecryptAsync("-----BEGIN AGE ENCRYPTED FILE-----\n"u8.ToArray(), AgeKeys.NewPrivate()));
        Assert.Contains("ASCII-armored", error.Message);
    }

    private static async Task<byte[]> EncryptAsync(byte[] plain, params byte[][] keys)
    {
        using var output = new MemoryStream();
        await AgeFile.EncryptAsync(new MemoryStream(plain), output, keys.Select(AgeKeys.PublicOf), Stop);
        return output.ToArray();
    }

    private static async Task<byte[]> DecryptAsync(byte[] file, byte[] key)
    {
        using var output = new MemoryStream();
        await AgeFile.DecryptAsync(new MemoryStream(file), output, [key], "--key-file", Stop);
        return output.ToArray();
    }
}
