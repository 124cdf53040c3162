namespace ControlPlane.Placement.Queues;

/// <summary>A queue's priority tier. Higher tiers are served first, and only guarantees take precedence.</summary>
public enum QueueTier
{
    Production,
    Standard,
    Preemptible,
}
