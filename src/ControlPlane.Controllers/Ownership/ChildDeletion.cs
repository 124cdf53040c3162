using ControlPlane.Api.Control;

namespace ControlPlane.Controllers.Ownership;

/// <summary>Deletions on which no other step depends, so that a child that cannot be deleted blocks nothing.</summary>
internal static class ChildDeletion
{
    /// <summary>Returns the group of a child's deletion, for its event and for steps that must precede it.</summary>
    public static string GroupOf(IResource child) => $"delete {child.Metadata.Uid}";

    public static Plan DeleteIndependently<T>(this Plan plan, T child) where T : class, IResource<T> =>
        plan.Independently(GroupOf(child), () => plan.Delete(child));

    /// <summary>Records an event on the owner, unless the child's deletion was rejected.</summary>
    public static void RecordDeletion<TOwner>(this Plan plan, TOwner owner, IResource child, string message)
        where TOwner : class, IResource<TOwner> =>
        plan.Independently(GroupOf(child), () => plan.Event(owner, "Normal", "SuccessfulDelete", message));
}
