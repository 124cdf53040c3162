namespace ControlPlane.Wal.Logs;

/// <summary>The recovery instructions shown to an operator when the WAL is corrupt.</summary>
internal static class LogAdvice
{
    public const string Repair =
        "Acknowledged entries may be lost. Restore the file from a backup, or, if a majority of " +
        "the other members is healthy, " +
        "remove this member, empty its data directory and add it again; it will catch up from its peers. " +
        "On a host from `setup`, `controlplane setup --replace-server` does that";
}
