using ControlPlane.Api.Records;

namespace ControlPlane.Plugin;

// The built-in kinds that have no typed view in Api, because no component of the server reads them through one.

/// <summary>The kind PodTemplate. The type of that name is the template inside a workload.</summary>
[Resource("v1", "podtemplates", IsExternal = true)]
public sealed record PodTemplateResource : Unstructured<PodTemplateResource>;

[Resource("admissionregistration.k8s.io/v1", "mutatingwebhookconfigurations", IsExternal = true)]
public sealed record MutatingWebhookConfiguration : Unstructured<MutatingWebhookConfiguration>;

[Resource("admissionregistration.k8s.io/v1", "validatingadmissionpolicies", IsExternal = true)]
public sealed record ValidatingAdmissionPolicy : Unstructured<ValidatingAdmissionPolicy>;

[Resource("admissionregistration.k8s.io/v1", "validatingadmissionpolicybindings", IsExternal = true)]
public sealed record ValidatingAdmissionPolicyBinding : Unstructured<ValidatingAdmissionPolicyBinding>;

[Resource("admissionregistration.k8s.io/v1", "validatingwebhookconfigurations", IsExternal = true)]
public sealed record ValidatingWebhookConfiguration : Unstructured<ValidatingWebhookConfiguration>;

[Resource("apiregistration.k8s.io/v1", "apiservices", IsExternal = true)]
public sealed record APIService : Unstructured<APIService>;

[Resource("certificates.k8s.io/v1", "certificatesigningrequests", IsExternal = true)]
public sealed record CertificateSigningRequest : Unstructured<CertificateSigningRequest>;

[Resource("flowcontrol.apiserver.k8s.io/v1", "flowschemas", IsExternal = true)]
public sealed record FlowSchema : Unstructured<FlowSchema>;

[Resource("flowcontrol.apiserver.k8s.io/v1", "prioritylevelconfigurations", IsExternal = true)]
public sealed record PriorityLevelConfiguration : Unstructured<PriorityLevelConfiguration>;

[Resource("networking.k8s.io/v1", "ingressclasses", IsExternal = true)]
public sealed record IngressClass : Unstructured<IngressClass>;

[Resource("networking.k8s.io/v1", "ingresses", IsExternal = true)]
public sealed record Ingress : Unstructured<Ingress>;

/// <summary>The kind IPAddress, under a name that does not clash with <c>System.Net</c>.</summary>
[Resource("networking.k8s.io/v1", "ipaddresses", IsExternal = true)]
public sealed record IPAddressResource : Unstructured<IPAddressResource>;

[Resource("networking.k8s.io/v1", "networkpolicies", IsExternal = true)]
public sealed record NetworkPolicy : Unstructured<NetworkPolicy>;

[Resource("networking.k8s.io/v1", "servicecidrs", IsExternal = true)]
public sealed record ServiceCIDR : Unstructured<ServiceCIDR>;

[Resource("node.k8s.io/v1", "runtimeclasses", IsExternal = true)]
public sealed record RuntimeClass : Unstructured<RuntimeClass>;

[Resource("rbac.authorization.k8s.io/v1", "clusterrolebindings", IsExternal = true)]
public sealed record ClusterRoleBinding : Unstructured<ClusterRoleBinding>;

[Resource("rbac.authorization.k8s.io/v1", "rolebindings", IsExternal = true)]
public sealed record RoleBinding : Unstructured<RoleBinding>;

[Resource("rbac.authorization.k8s.io/v1", "roles", IsExternal = true)]
public sealed record Role : Unstructured<Role>;

[Resource("resource.k8s.io/v1", "deviceclasses", IsExternal = true)]
public sealed record DeviceClass : Unstructured<DeviceClass>;

[Resource("resource.k8s.io/v1", "resourceclaims", IsExternal = true)]
public sealed record ResourceClaim : Unstructured<ResourceClaim>;

[Resource("resource.k8s.io/v1", "resourceclaimtemplates", IsExternal = true)]
public sealed record ResourceClaimTemplate : Unstructured<ResourceClaimTemplate>;

[Resource("resource.k8s.io/v1", "resourceslices", IsExternal = true)]
public sealed record ResourceSlice : Unstructured<ResourceSlice>;

[Resource("storage.k8s.io/v1", "csidrivers", IsExternal = true)]
public sealed record CSIDriver : Unstructured<CSIDriver>;

[Resource("storage.k8s.io/v1", "csinodes", IsExternal = true)]
public sealed record CSINode : Unstructured<CSINode>;

[Resource("storage.k8s.io/v1", "csistoragecapacities", IsExternal = true)]
public sealed record CSIStorageCapacity : Unstructured<CSIStorageCapacity>;

[Resource("storage.k8s.io/v1", "volumeattachments", IsExternal = true)]
public sealed record VolumeAttachment : Unstructured<VolumeAttachment>;

[Resource("storage.k8s.io/v1", "volumeattributesclasses", IsExternal = true)]
public sealed record VolumeAttributesClass : Unstructured<VolumeAttributesClass>;

[Resource("controlplane.dev/v1", "apps", IsExternal = true)]
public sealed record AppResource : Unstructured<AppResource>;

[Resource("controlplane.dev/v1", "databaseservers", IsExternal = true)]
public sealed record DatabaseServerResource : Unstructured<DatabaseServerResource>;

[Resource("controlplane.dev/v1", "queueusages", IsExternal = true)]
public sealed record QueueUsageResource : Unstructured<QueueUsageResource>;

[Resource("controlplane.dev/v1", "volumebackups", IsExternal = true)]
public sealed record VolumeBackupResource : Unstructured<VolumeBackupResource>;

[Resource("controlplane.dev/v1", "volumemoves", IsExternal = true)]
public sealed record VolumeMoveResource : Unstructured<VolumeMoveResource>;

[Resource("controlplane.dev/v1", "volumerestores", IsExternal = true)]
public sealed record VolumeRestoreResource : Unstructured<VolumeRestoreResource>;
