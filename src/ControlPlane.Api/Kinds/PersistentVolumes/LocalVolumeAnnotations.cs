using System.ComponentModel;

namespace ControlPlane.Api.Kinds.PersistentVolumes;

/// <summary>The annotations that protect the data of the built-in provisioner.</summary>
[EditorBrowsable(EditorBrowsableState.Never)]
public static class LocalVolumeAnnotations
{
    /// <summary>On a claim: when to back it up, as a cron expression in UTC.</summary>
    public const string BackupSchedule = "controlplane.dev/backup-schedule";

    /// <summary>The <see cref="BackupSchedule"/> of a claim that is not to be backed up.</summary>
    internal const string NoSchedule = "never";

    /// <summary>On a namespace: how many backups to keep of each claim.</summary>
    public const string BackupRetention = "controlplane.dev/volume-backup-retention";

    /// <summary>On a volume: "true" if its agent should set a project quota.</summary>
    public const string EnforceSize = "controlplane.dev/enforce-size";

    /// <summary>On a copy until its cleanup: the name of the volume that it replaces, or empty.</summary>
    public const string Replaces = "controlplane.dev/replaces";

    /// <summary>On a volume: the copy that its claim may switch to. No pod can start to use it (ADR 144).</summary>
    public const string ReplacedBy = "controlplane.dev/replaced-by";

    /// <summary>
    /// On a volume whose claim has switched to a copy: <c>CLAIM-UID/NODE/COPY</c>. Its agent records that on disk.
    /// </summary>
    internal const string SupersededBy = "controlplane.dev/superseded-by";

    /// <summary>On a claim: when a restore last gave it the data of another claim, such as its predecessor.</summary>
    internal const string RestoredAt = "controlplane.dev/restored-at";

    /// <summary>
    /// On a volume: "true" if <c>setup --restore</c> has deleted its node, whose name a new host may take. With
    /// "false", an administrator asserts that a node that has registered anew has the data.
    /// </summary>
    internal const string NodeLost = "controlplane.dev/node-lost";

    /// <summary>On a volume: the UID of its claim's namespace, which may restore its kept data (ADR 262).</summary>
    internal const string NamespaceUid = "controlplane.dev/namespace-uid";

    /// <summary>On a claim, and from there on its volume: "true" if the data is neither backed up nor kept.</summary>
    internal const string Disposable = "controlplane.dev/disposable";

    /// <summary>On a volume that release 0.7 has retained as a last copy, and on the claim that has it.</summary>
    internal const string LastCopy = "controlplane.dev/last-copy";
}
