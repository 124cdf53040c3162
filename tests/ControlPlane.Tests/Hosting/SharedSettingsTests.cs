using ControlPlane.Harness;
using ControlPlane.Health.Surveys;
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

    [Fact]
    public void A_server_is_named_with_the_settings_that_only_others_have()
    {
        using var scratch = new Scratch();
        var plain = new Settings(ServerFlags.Table).With(ServerFlags.Data, scratch["data"]);
        var tuned = plain.With(ServerFlags.RegistryQuota, "50Gi").With(ServerFlags.History, "1h");
        Surveyed[] servers =
        [
            Survey("s1", tuned.With(ServerFlags.DashboardListen, "127.0.0.1:8443")),
            Survey("s2", tuned.With(ServerFlags.DashboardListen, "127.0.0.2:8443")),
            Survey("s3", plain.With(ServerFlags.Listen, "127.0.0.3:6443")),
            new("server of an earlier release", new Scrape("", default, default)),
        ];
        string[] expected =
        [
            "--registry-quota differs: one value on server s1, server s2; unset on server s3",
            "server s3 lacks settings that another server has: --dashboard-listen, --history",
        ];
        Assert.Equal(expected, ConfigurationRules.CompareSettings(servers, default).Select(one => one.Problem));

        static Surveyed Survey(string name, Settings given)
        {
            var settings = new ServerSettings(given.With(ServerFlags.Name, name));
            var checksums = SharedSettings.ChecksumsOf(settings, hasBackupSetup: false)
                .Select(row => $"controlplane_server_setting{{flag=\"{row.Flag}\"}} {row.Checksum}");
            var presence = SharedSettings.PresenceOf(settings)
                .Select(row => $"controlplane_server_flag_set{{flag=\"{row.Flag}\"}} {row.IsSet}");
            return new($"server {name}", new Scrape(string.Join('\n', checksums.Concat(presence)), default, default));
        }
    }
}
