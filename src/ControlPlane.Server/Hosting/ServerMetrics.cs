using System.Security.Cryptography.X509Certificates;
using System.Text.Json.Nodes;
using ControlPlane.ApiServer.Hosting;
using ControlPlane.Backups.Clusters;
using ControlPlane.Server.Configuration;
using ControlPlane.Server.Security;

namespace ControlPlane.Server.Hosting;

/// <summary>The metrics of a server's process, disk, certificates and backups.</summary>
internal static class ServerMetrics
{
    public static void AddTo(ApiServerHost api, ServerSettings settings, PkiDirectory identity,
        BackupConfiguration backups, BackupDirectories directories)
    {
        var page = api.Metrics;
        var disk = new DriveInfo(Path.GetFullPath(settings.DataDirectory));
        var started = (TimeProvider.System.GetUtcNow() - ServerHost.SinceProcessStart()).ToUnixTimeSeconds();
        page.Add("controlplane_build_info", "Always 1.", "version", () => [(Product.Version, 1)]);
        page.Add("controlplane_server_info", "Always 1.", "name", () => [(settings.Name, 1)]);
        page.Add("controlplane_server_setting", "A checksum of a flag that all servers must share, or 0.", "flag",
            () => SharedSettings.ChecksumsOf(settings, hasBackupSetup: backups.Setup.IsEnabled));
        page.Add("controlplane_server_flag_set", "1 if an optional flag is set.", "flag",
            () => SharedSettings.PresenceOf(settings));
        page.Add("controlplane_time_seconds", "The Unix time.",
            () => TimeProvider.System.GetUtcNow().ToUnixTimeMilliseconds() / 1000.0);
        page.Add("process_start_time_seconds", "When the process started.", () => started);
        page.Add("process_resident_memory_bytes", "Resident memory.", () => Environment.WorkingSet);
        page.Add("process_cpu_seconds_total", "User and system CPU time.",
            () => Environment.CpuUsage.TotalTime.TotalSeconds, isCounter: true);
        page.Add("controlplane_disk_size_bytes", "The size of the data directory's disk.", () => disk.TotalSize);
        page.Add("controlplane_disk_free_bytes", "Free space on that disk.", () => disk.AvailableFreeSpace);
        page.Add("controlplane_disk_inodes", "That disk's inodes, or 0.", () => Inodes.Of(disk.Name).Total);
        page.Add("controlplane_disk_free_inodes", "Its free inodes.", () => Inodes.Of(disk.Name).Free);
        page.Add("controlplane_certificate_expiration_timestamp_seconds", "When a certificate expires.", "certificate",
            () =>
            [
                ("ca", ExpiryOf(identity.AuthorityPem)),
                ("server", ExpiryOf(identity.Server.CertificatePem)),
                ("admin", ExpiryOf(identity.Admin.CertificatePem)),
            ]);
        page.Add("controlplane_backup_last_success_timestamp_seconds", "When the last backup succeeded, or 0.",
            () =>
            {
                if (Backup() is not { } status) return null;
                return status.TryGetTime(out var time, "lastSuccessTime") ? time.ToUnixTimeSeconds() : 0;
            });
        page.Add("controlplane_backup_interval_seconds", "The expected time between backups.",
            () => double.TryParse(Backup().Text("intervalSeconds"), out var seconds) ? seconds : null);
        page.Add("controlplane_backup_failing", "1 if the last backup failed.",
            () => Backup() is { } status ? Math.Sign(status.Text("lastError").Length) : null);
        page.Add("controlplane_backup_directory_problem", "1 if backups are not safe in this server's directory.",
            "cause", () => directories.Faults.Select(fault => ($"{fault}".ToLowerInvariant(), 1.0)));
        page.Add("controlplane_backup_directory_checksum", "A checksum of that directory's marker.",
            () => directories.Checksum);
        page.Add("controlplane_cluster_held", "1 while the cluster is held after a restore.",
            () => backups.IsHeld() ? 1 : 0);

        JsonObject? Backup() => api.FindLocally(BackupScheduler.StatusKey).Object("data");
    }

    private static double ExpiryOf(string pem)
    {
        using var certificate = X509Certificate2.CreateFromPem(pem);
        return new DateTimeOffset(certificate.NotAfter).ToUnixTimeSeconds();
    }
}
