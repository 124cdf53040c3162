namespace ControlPlane.Api.Kinds.DatabaseServers;

/// <summary>An operation on a database.</summary>
internal sealed record DatabaseRequest
{
    /// <summary>The current status.requestToken. With any other, the request is ignored, except for Apply.</summary>
    public string? Token { get; init; }

    /// <summary>Apply, Restart, Restore, Discard, Rebuild, Rotate, Upgrade or UndoUpgrade.</summary>
    public string Action { get; init => field = value ?? ""; } = "";

    /// <summary>For Restore: a VolumeBackup, CLAIM.previous, CLAIM.at-latest or CLAIM.at-TIME.</summary>
    public string? Backup { get; init; }

    /// <summary>For Restore: the backup's namespace. Defaults to the database's.</summary>
    public string? BackupNamespace { get; init; }

    /// <summary>For Rebuild: a, b or c.</summary>
    public string? Member { get; init; }

    /// <summary>Whether a member's data from before a restore may be deleted, in a Rebuild or a Restore.</summary>
    public bool? Discard { get; init; }

    /// <summary>For Restart: the image to run until spec.image changes. With version: that version's image.</summary>
    public string? Image { get; init; }

    /// <summary>For Upgrade and UndoUpgrade: the major version. Defaults to spec.version, with spec.image.</summary>
    public int? Version { get; init; }
}

/// <summary>The values of <see cref="DatabaseRequest.Action"/>.</summary>
internal static class DatabaseAction
{
    public const string Apply = "Apply", Restart = "Restart", Restore = "Restore", Discard = "Discard";

    public const string Rebuild = "Rebuild", Rotate = "Rotate", Upgrade = "Upgrade", UndoUpgrade = "UndoUpgrade";

    /// <summary>Recreates missing objects, and finishes an interrupted change. Only the controller starts it.</summary>
    public const string Repair = "Repair";

    public static bool AppliesSettings(string action) => action is Apply or Upgrade or UndoUpgrade;
}
