using ControlPlane.Api.Resources;

namespace ControlPlane.Api.Control;

/// <summary>The cached objects against which <see cref="Plan.Expand"/> computes its writes.</summary>
public interface IKnownObjects
{
    /// <summary>The field manager that applies children, or null to write them with creates and patches.</summary>
    string? FieldManager => null;

    /// <summary>The annotation that marks the reconciler's children. See <see cref="ChildAnnotations"/>.</summary>
    internal string ChildAnnotation => ChildAnnotations.Anonymous;

    /// <summary>Returns the label selector of a kind's cache, or null if it has all objects.</summary>
    internal string? LabelSelectorOf(ResourceDescriptor resource) => null;

    /// <summary>
    /// Returns whether the reconciler's interest declares the kind with <c>Owns</c>. Only such kinds are available.
    /// </summary>
    bool IsOwnedKind(ResourceDescriptor resource);

    /// <summary>Returns the object, or null if it does not exist.</summary>
    ResourceObject? Find(ResourceKey key);

    /// <summary>Returns the objects of all owned kinds that have the given controller reference.</summary>
    IEnumerable<ResourceObject> ControlledBy(OwnerReference controller);
}
