using ControlPlane.ApiServer.Context;
using ControlPlane.ApiServer.Storage;
using ControlPlane.Store.Commands;

namespace ControlPlane.ApiServer.Writes;

/// <summary>
/// The precondition for a create that depends on the status of its controlling owner, such as the number of succeeded
/// pods of a Job.
/// </summary>
internal static class OwnerPrecondition
{
    /// <summary>Returns the comparison that requires the owner to have this resourceVersion at commit.</summary>
    /// <exception cref="ApiException">
    /// 409 if the owner has changed or is deleted; 400 if the object has no controller.
    /// </exception>
    public static Compare Of(PipelineContext context, Draft draft, long version)
    {
        var view = draft.View;
        var name = draft.Document.Metadata().Text("name");
        foreach (var owner in draft.Document.Metadata().Items("ownerReferences"))
        {
            if (owner.Flag("controller") != true) continue;
            var kind = GroupVersionKind.From(owner.Text("apiVersion"), owner.Text("kind"));
            if (!context.Kinds.BuiltIn.TryFind(kind, out var resource)
                && !context.Kinds.At(view).TryFind(kind, out resource))
            {
                break;
            }

            var @namespace = resource.IsNamespaced ? draft.Namespace : null;
            var found = view.Find(resource, @namespace, owner.Text("name"));
            if (found?.Modified.Value == version)
            {
                return new Compare.ModifiedRevision(found.Key, Comparison.Equal, found.Modified);
            }

            throw ApiErrors.Conflict(
                draft.Resource, name,
                $"its controller, {resource.QualifiedName} \"{owner.Text("name")}\", has changed since version"
                    + $" {version}; read it again and retry");
        }

        throw ApiErrors.BadRequest($"ownerVersion is given, and {draft.Resource.QualifiedName} \"{name}\" names no"
            + " controller of a served kind in metadata.ownerReferences; leave ownerVersion out");
    }
}
