using ControlPlane.Api.Resources;

namespace ControlPlane.Api.FieldManagement;

/// <summary>
/// The fields that a write through one path cannot change, such as the status on the main resource. A manager does not
/// come to own them, and does not conflict on them.
/// </summary>
internal sealed class ResetFields
{
    /// <summary>The fields that identify an object or that the server sets. No manager owns them.</summary>
    public static readonly FieldSet Unowned = Paths(
        "apiVersion kind metadata.name metadata.namespace metadata.creationTimestamp metadata.selfLink metadata.uid"
        + " metadata.generation metadata.managedFields metadata.resourceVersion");

    public static readonly ResetFields None = new("");

    private static readonly ResetFields Status = new("status"), Spec = new("spec");
    private static readonly ResetFields MetadataAndSpec = new("metadata spec");
    private static readonly ResetFields DeploymentStatus = new("metadata.labels spec");
    private static readonly ResetFields PodStatus = new("metadata.deletionTimestamp metadata.ownerReferences spec");
    private static readonly ResetFields RequestStatus = new("metadata spec status.conditions");
    private static readonly ResetFields Approval = new("spec status.certificate");
    private static readonly ResetFields Resize = new("metadata status");

    private readonly FieldSet _fields;

    private ResetFields(string paths)
    {
        _fields = Paths(paths);
        Skipped = _fields.Union(Unowned);
    }

    /// <summary>The fields that a comparison need not visit.</summary>
    public FieldSet Skipped { get; }

    public static ResetFields Of(ResourceDescriptor resource, string? subresource) => subresource switch
    {
        "status" when resource.Custom is not null => Spec,
        "status" => resource.Kind.Kind switch
        {
            "Pod" => PodStatus,
            "Deployment" => DeploymentStatus,
            "CertificateSigningRequest" => RequestStatus,
            "APIService" or "CustomResourceDefinition" or "FlowSchema" or "PriorityLevelConfiguration"
                or "ValidatingAdmissionPolicy" or "VolumeAttachment" => MetadataAndSpec,
            _ => Spec,
        },
        "approval" => Approval,
        "resize" => Resize,
        _ => resource.HasSubresource("status") ? Status : None,
    };

    /// <summary>Removes these fields from a set.</summary>
    public FieldSet Filter(FieldSet fields) => this == Resize ? Resizable(fields, 0) : fields.ExceptSubtrees(_fields);

    // Keeps the resources and resizePolicy of containers.
    private static FieldSet Resizable(FieldSet fields, int depth) => fields.Select(
        fields.IsMember, depth, static (child, depth) => (depth, child.Key) switch
        {
            (0, "f:spec") or (1, "f:containers" or "f:initContainers") or (2, _) => Resizable(child.Set, depth + 1),
            (3, "f:resources" or "f:resizePolicy") => child.Set,
            _ => FieldSet.Empty,
        });

    private static FieldSet Paths(string paths) => paths.Split(' ', StringSplitOptions.RemoveEmptyEntries)
        .Aggregate(FieldSet.Empty, (set, path) => set.Union(FieldSet.OfPath(path.Split('.'))));
}
