using ControlPlane.Controllers.Certificates;
using ControlPlane.Controllers.Nodes;
using ControlPlane.Controllers.Runtime;
using ControlPlane.Controllers.ServiceAccounts;

namespace ControlPlane.Controllers;

/// <summary>Intervals and limits of the built-in controllers. The defaults match Kubernetes.</summary>
public sealed record ControllerOptions
{
    public NodeOptions Nodes { get; init; } = new();

    /// <summary>The retention of an Event after its last occurrence.</summary>
    public TimeSpan EventLifetime { get; init; } = TimeSpan.FromHours(1);

    /// <summary>The interval between sweeps for expired events and leases.</summary>
    public TimeSpan ExpirySweepPeriod { get; init; } = TimeSpan.FromSeconds(30);

    /// <summary>
    /// The wait before a deleted namespace is emptied. Meanwhile, <c>kubectl delete -f</c> still finds the objects that
    /// a file lists after their Namespace.
    /// </summary>
    public TimeSpan NamespaceDeletionDelay { get; init; } = TimeSpan.FromSeconds(5);

    /// <summary>The interval between pod garbage collection sweeps.</summary>
    public TimeSpan PodGarbageSweepPeriod { get; init; } = TimeSpan.FromSeconds(20);

    /// <summary>
    /// The maximum number of terminated pods. The excess is deleted, oldest first. 0 disables the limit.
    /// </summary>
    public int FinishedPodsMax { get; init; } = 12_500;

    /// <summary>
    /// Returns the cluster's CAs in PEM, published to every namespace as <c>kube-root-ca.crt</c>. Null disables
    /// publishing.
    /// </summary>
    public Func<string>? CaCertificate { get; init; }

    /// <summary>Returns a task that completes when the CA or the token key next changes. Optional.</summary>
    public Func<Task>? NextKeyChange { get; init; }

    /// <summary>Issues the tokens of ServiceAccount token Secrets. If null, they stay empty.</summary>
    public SecretTokenIssuer? IssueSecretToken { get; init; }

    /// <summary>Signs approved CertificateSigningRequests. If null, they are neither signed nor cleaned up.</summary>
    public CertificateSigner? SignCertificate { get; init; }

    /// <summary>The source of retry jitter. Must be thread-safe.</summary>
    public Random Random { get; init; } = Random.Shared;

    /// <summary>The number of concurrent reconciles per kind.</summary>
    public int Workers { get; init; } = ControllerManager.DefaultWorkers;
}
