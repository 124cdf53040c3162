using ControlPlane.Api.Documents;
using ControlPlane.Api.Errors;
using ControlPlane.Api.Kinds.ConfigMaps;
using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Api.Kinds.PersistentVolumes;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Resources;
using ControlPlane.Api.Views;
using ControlPlane.ApiServer.Authentication;
using ControlPlane.ApiServer.Storage;
using ControlPlane.Replica;

namespace ControlPlane.ApiServer.Authorization;

/// <summary>
/// Restricts an agent to the objects of its own nodes: Nodes, Leases, bound pods, the Secrets, ConfigMaps and claims
/// that those pods use, and local volumes. Runs after the authorizer has allowed the verb on the resource.
/// </summary>
internal sealed class NodeRestriction(IReplicatedStore store, StoredValueValidator values)
{
    /// <summary>The query parameter by which an agent names the pod that needs a Secret, ConfigMap or claim.</summary>
    public const string PodParameter = "pod";

    /// <summary>Checks a request for a single object.</summary>
    /// <param name="verb">As in <see cref="AccessRequest"/>.</param>
    /// <param name="pod">The pod named by <see cref="PodParameter"/>, or "".</param>
    /// <exception cref="ApiException">403.</exception>
    public async ValueTask CheckAsync(
        NodeScope scope, ResourceKey key, string verb, string pod, CancellationToken cancellationToken)
    {
        switch (key.Resource.QualifiedName)
        {
            case "nodes" or "leases.coordination.k8s.io":
                RequireCovered(scope, key.Resource, key.Name);
                break;
            case "pods":
                // If the pod does not exist, the request itself returns 404.
                if (await PodAsync(key.Namespace!, key.Name, cancellationToken) is { } record)
                {
                    CheckBound(scope, key, record);
                }

                break;
            case "persistentvolumes" when verb != "get":
                if (store.Latest.Find(key.Resource, null, key.Name) is { } volume
                    && !scope.Covers(StoredObjects.ToDocument(volume).Text(PersistentVolume.NodeField.Split('.'))))
                {
                    throw ApiErrors.Forbidden(
                        key.Resource, key.Name, $"the volume is not on {scope}, the node of this agent");
                }

                break;
            case "configmaps"
                when key is { Namespace: ClusterRanges.ConfigMapNamespace, Name: ClusterRanges.ConfigMapName }:
            case "configmaps" when key.Namespace == ClusterFeature.Key.Namespace && key.Name == ClusterFeature.Key.Name:
                // Every agent needs the cluster's address ranges and feature switches.
                break;
            case "secrets" or "configmaps" or "persistentvolumeclaims":
                if (pod.Length == 0)
                {
                    throw ApiErrors.Forbidden(
                        key.Resource, key.Name, $"an agent names the pod that needs it, with ?{PodParameter}=NAME");
                }

                if (await PodAsync(key.Namespace!, pod, cancellationToken) is not { } user
                    || !scope.Covers(StoredPods.NodeName(user.Value.Span))
                    || !StoredPods.Uses(StoredObjects.ToDocument(user), key.Resource.Plural, key.Name))
                {
                    throw ApiErrors.Forbidden(
                        key.Resource, key.Name, $"no pod \"{pod}\" on {scope}, the node of this agent, uses it");
                }

                break;
        }
    }

    /// <summary>Checks that a stored pod is bound to one of the agent's nodes.</summary>
    /// <exception cref="ApiException">403.</exception>
    public static void CheckBound(NodeScope scope, ResourceKey key, Store.Record pod)
    {
        if (scope.Covers(StoredPods.NodeName(pod.Value.Span))) return;
        throw ApiErrors.Forbidden(key.Resource, key.Name, $"the pod is not bound to {scope}, the node of this agent");
    }

    /// <summary>Checks the name of a Node or Lease.</summary>
    /// <exception cref="ApiException">403.</exception>
    public static void RequireCovered(NodeScope scope, ResourceDescriptor resource, string name)
    {
        if (!scope.Covers(name))
        {
            throw ApiErrors.Forbidden(resource, name, $"this agent's certificate is for node {scope}");
        }
    }

    // The agent may have seen the pod on a server that is ahead of this one, so confirm a missing or unbound pod with a
    // linearizable read.
    private async ValueTask<Store.Record?> PodAsync(string @namespace, string name, CancellationToken cancellationToken)
    {
        var record = Find(store.Latest);
        if (record is not null && StoredPods.NodeName(record.Value.Span).Length > 0) return record;
        return Find(await store.ReadAsync(cancellationToken));

        Store.Record? Find(Store.States.StoreView view) =>
            view.Find(Pod.Resource, @namespace, name) is { } found ? values.Check(Pod.Resource, found) : null;
    }
}
