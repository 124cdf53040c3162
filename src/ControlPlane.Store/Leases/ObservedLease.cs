namespace ControlPlane.Store.Leases;

/// <summary>
/// A lease as the leader observed it. An expiry or checkpoint applies only if the lease has not been renewed since.
/// </summary>
/// <param name="Lease">The lease ID.</param>
/// <param name="Renewal">Its <see cref="Lease.Renewal"/> at that time.</param>
public readonly record struct ObservedLease(LeaseId Lease, long Renewal);
