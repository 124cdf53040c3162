using ControlPlane.Api.Kinds.Deployments;
using ControlPlane.Api.Kinds.ReplicaSets;
using ControlPlane.ApiServer.Context;
using ControlPlane.ApiServer.Storage;

namespace ControlPlane.ApiServer.Admission;

/// <summary>Sets <see cref="Singletons.Annotation"/> on new pods.</summary>
internal static class SingletonAdmission
{
    public static void Mark(AdmissionRequest request, PipelineContext context)
    {
        var owner = request.Object.Items("metadata", "ownerReferences")
            .FirstOrDefault(owner => owner.Flag("controller") == true);
        if (owner.Text("kind") == "ReplicaSet"
            && Find<ReplicaSet>(owner.Text("name"))?.Metadata.ControllerRef is { Kind: "Deployment" } reference
            && Find<Deployment>(reference.Name) is { } deployment && Singletons.IsExclusive(deployment.Spec.Strategy))
        {
            request.Object!.Metadata().ObjectOrNew("annotations")[Singletons.Annotation] = "true";
        }

        T? Find<T>(string name) where T : class, IResource<T> =>
            context.Find(request.View, new ResourceKey(T.Resource, request.Namespace, name)) is { } record
                ? StoredObjects.ToObject(T.Resource, record).As<T>() : null;
    }
}
