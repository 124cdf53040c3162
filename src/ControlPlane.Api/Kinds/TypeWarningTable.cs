using ControlPlane.Api.Kinds.CertificateSigningRequests;
using ControlPlane.Api.Kinds.HorizontalPodAutoscalers;
using ControlPlane.Api.Kinds.Ingresses;
using ControlPlane.Api.Kinds.PersistentVolumes;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Kinds.Services;
using ControlPlane.Api.Rules;
using static ControlPlane.Api.Rules.TypeWarning;

namespace ControlPlane.Api.Kinds;

/// <summary>
/// The warnings about fields that have no effect on any cluster. Defaults, and values that match the actual behavior,
/// produce none. The server adds those that depend on the cluster's nodes and features.
/// </summary>
internal static class TypeWarningTable
{
    private const string NoElection = "there is no coordinated leader election";
    private const string Signer = CertificateSigningRequestRules.ClientSigner;

    public static readonly TypeWarnings All = new(
    [
        .. PodSpecWarnings.All, .. ServiceWarnings.All, .. IngressWarnings.All, .. StorageWarnings.All,
        .. AutoscalerWarnings.All,
        NoEffect("core.v1.NodeSpec", "configSource", "agents are configured by their flags"),
        NoEffect("core.v1.NodeSpec", "externalID", "use providerID"),
        NoEffect("coordination.v1.LeaseSpec", "preferredHolder", NoElection),
        NoEffect("coordination.v1.LeaseSpec", "strategy", NoElection),
        NoEffect("core.v1.Toleration", "tolerationSeconds", "it does not apply to offers; set it in the tasks' pods",
            toleration => toleration.Parent?.Parent?.Text("kind") == "Framework"),
        About("certificates.v1.CertificateSigningRequestSpec", "signerName",
            $"the only built-in signer is {Signer}; agents join with a join token",
            spec => spec.Text("signerName") is not Signer and var name
                && name.StartsWith("kubernetes.io/", StringComparison.Ordinal)),
    ]);
}
