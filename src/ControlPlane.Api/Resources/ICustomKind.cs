namespace ControlPlane.Api.Resources;

/// <summary>
/// A kind defined by a CustomResourceDefinition. All of its metadata is attached to its descriptor, so kinds can be
/// added and removed without a mutable global table.
/// </summary>
public interface ICustomKind
{
    /// <summary>The descriptor of the kind's storage version.</summary>
    ResourceDescriptor StoredAs { get; }
}
