using ControlPlane.Harness;
using ControlPlane.Server.Configuration;

namespace ControlPlane.Tests.Hosting;

public sealed class SharedSettingsTests
{
    [Fact]
    public void Servers_with_different_usage_half_lives_report_different_checksums()
    {
        using var scratch = new Scratch();
        var given = new Settings(ServerFlags.Table).With(ServerFlags.Name, "s1").With(ServerFlags.Data, scratch["s1"]);
        Assert.Equal(ChecksumOf("24h"), ChecksumOf("1440m"));
        Assert.NotEqual(ChecksumOf("24h"), ChecksumOf("1h"));

        double ChecksumOf(string halfLife)
        {
            var settings = new ServerSettings(given.With(ServerFlags.UsageHalfLife, halfLife));
            var checksums = SharedSettings.ChecksumsOf(settings, hasBackupSetup: true);
            return checksums.Single(row => row.Flag == ServerFlags.UsageHalfLife.Name).Checksum;
        }
    }
}
