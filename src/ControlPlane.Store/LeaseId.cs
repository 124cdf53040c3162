namespace ControlPlane.Store;

/// <summary>
/// The ID of a store lease (a TTL shared by keys, not the Kubernetes Lease object). 0 is <see cref="None"/>.
/// </summary>
public readonly record struct LeaseId(long Value)
{
    public static readonly LeaseId None = new(0);

    public override string ToString() => Value.ToString("x");
}
