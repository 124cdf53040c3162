using System.Security.Cryptography;
using System.Text;
using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.Secrets;
using ControlPlane.Backups.Storage;

namespace ControlPlane.Backups.Clusters;

/// <summary>The Secret in which <c>controlplane backup setup</c> stores the settings of all servers.</summary>
internal sealed class BackupSetup
{
    public const string Location = "location", Recipients = "recipient", Schedule = "schedule";
    public const string ClusterRetention = "retention", VolumeRetention = "volume-retention";

    /// <summary>Private keys, one per line. The first encrypts.</summary>
    public const string VolumeKeys = "volume-keys";

    /// <summary>A random value. Like any other change, a new one starts a backup.</summary>
    public const string Request = "request";

    public static readonly ResourceKey Key = new(Secret.Resource, "kube-system", "controlplane-backup");

    private readonly SortedDictionary<string, string> _values = new(StringComparer.Ordinal);

    /// <param name="secret">Null if it does not exist.</param>
    public BackupSetup(JsonObject? secret)
    {
        foreach (var (name, value) in secret.Object("data") ?? [])
        {
            _values[name] = Encoding.UTF8.GetString(Convert.FromBase64String(value.Text()));
        }
    }

    /// <summary>False before the setup, and after <c>backup disable</c>, which keeps the keys.</summary>
    public bool IsEnabled => this[Location] is not null;

    /// <summary>Changes with any value. It reveals none, because it also covers the random keys.</summary>
    public string Version => Convert.ToHexStringLower(SHA256.HashData(JsonBytes.Of(ToData())).AsSpan(0, 8));

    /// <summary>One of the constants, or an <c>AWS_*</c> variable. Null or empty removes it.</summary>
    public string? this[string name]
    {
        get => _values.GetValueOrDefault(name);
        set
        {
            if (value is [_, ..]) _values[name] = value;
            else _values.Remove(name);
        }
    }

    public List<byte[]> ReadVolumeKeys() => AgeKeys.ParsePrivateLines(this[VolumeKeys]?.Split('\n') ?? []);

    /// <exception cref="InputException">A value is missing or invalid. The message names its flag.</exception>
    public (BackupSettings Cluster, VolumeBackupSettings Volumes) ToSettings()
    {
        var location = new BackupLocation(this[Location] ?? "", name => this[name]);
        var recipients = this[Recipients]
            ?? throw new InputException("--recipient is required; `controlplane backup keygen FILE` prints one");
        var cluster = BackupSettings.Of(location, recipients, this[Schedule] ?? BackupSettings.DefaultSchedule,
            RetentionOf(ClusterRetention) ?? Retention.OfClusters, flagPrefix: "--");
        if (ReadVolumeKeys() is not [_, ..] keys)
        {
            throw new InputException("the key of volume backups is missing; run `controlplane backup setup` again");
        }

        cluster.RejectOwnKeys("--volume-key-file", keys);
        var volumes = new VolumeBackupSettings(location, keys, RetentionOf(VolumeRetention) ?? Retention.OfVolumes)
        {
            ClusterRecipients = cluster.Recipients,
        };
        return (cluster with { Version = Version }, volumes);
    }

    public JsonObject ToData()
    {
        var data = new JsonObject();
        foreach (var (name, value) in _values) data[name] = Convert.ToBase64String(Encoding.UTF8.GetBytes(value));
        return data;
    }

    private Retention? RetentionOf(string name)
    {
        if (this[name] is not { } text) return null;
        return int.TryParse(text, out var count) && count > 0 ? new(count) : throw new InputException(
            $"--{name}: \"{Excerpt.Of(text, 20)}\" is not a positive number; use one, or \"default\"");
    }
}
