namespace ControlPlane.Api.Kinds.DatabaseServers;

/// <summary>The annotations of an app's database that both clients and servers read.</summary>
internal static class DatabaseAnnotations
{
    /// <summary>On the pod template: the revision of its scripts. Release 0.4 sets none.</summary>
    public const string Scripts = "controlplane.dev/database-scripts";

    /// <summary>On a PostgreSQL claim: "false" if the role <c>app</c> is no superuser by default.</summary>
    public const string Superuser = "controlplane.dev/database-superuser";

    /// <summary>On a standby's claim: the time until which it keeps data that a restore has replaced.</summary>
    public const string KeptUntil = "controlplane.dev/database-kept-until";

    /// <summary>On the claims of a deleted DatabaseServer: the time after which the controller deletes them.</summary>
    public const string DeleteAfter = "controlplane.dev/database-delete-after";

    /// <summary>On a claim that is not current: <c>incomplete</c> during an upgrade, or <c>replaced</c>.</summary>
    public const string Upgrade = "controlplane.dev/database-upgrade";

    /// <summary>On an upgrade's pod: the stopped pod whose capacity it takes over, and returns afterward.</summary>
    public const string StandsInFor = "controlplane.dev/database-stands-in-for";

    /// <summary>On a member's pod: why it could not commit, such as "its disk is full". Its monitor sets it.</summary>
    public const string Fault = "controlplane.dev/database-fault";

    /// <summary>
    /// On a DatabaseServer: the token of the last Rotate request, and then the resources of the group <c>apps</c> that
    /// its requester may patch, separated by spaces. Only admission writes it.
    /// </summary>
    public const string MayRestart = "controlplane.dev/database-may-restart";

    /// <summary>The last word of <see cref="MayRestart"/> if the requester may also release apps.</summary>
    public const string MayRelease = "releases";

    /// <summary>On <see cref="Apps.AppLabels.Lock"/>: <c>true</c> unless the controller must pause.</summary>
    public const string Delegated = "controlplane.dev/database-delegated";
}
