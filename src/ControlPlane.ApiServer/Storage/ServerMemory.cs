namespace ControlPlane.ApiServer.Storage;

/// <summary>The memory from which a server derives its limits (ADR 271).</summary>
internal static class ServerMemory
{
    /// <summary>The most that the heap can have: the host's memory, or three quarters of a cgroup's limit.</summary>
    public static long HeapBytes { get; } = GC.GetGCMemoryInfo().TotalAvailableMemoryBytes;
}
