namespace ControlPlane.Etcd.Client;

/// <summary>Deadlines for etcd calls.</summary>
internal static class EtcdDeadlines
{
    /// <summary>
    /// Returns a deadline on the system clock, which gRPC uses regardless of the store's <c>TimeProvider</c>.
    /// </summary>
    public static DateTime Deadline(TimeSpan timeout) => TimeProvider.System.GetUtcNow().UtcDateTime + timeout;
}
