using ControlPlane.Api.Kinds.Clusters;
using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Api.Kinds.PersistentVolumes;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Views;
using ControlPlane.ApiServer.Authentication;
using ControlPlane.ApiServer.Storage;
using ControlPlane.Replica;
using Microsoft.AspNetCore.Http;

namespace ControlPlane.ApiServer.Authorization;

/// <summary>
/// Restricts an agent to the objects of its own nodes: Nodes, Leases, bound pods, the Secrets, ConfigMaps and claims
/// that those pods use, local volumes, CSINodes and VolumeAttachments. Runs after the authorizer has allowed the verb
/// on the resource.
/// </summary>
internal sealed class NodeRestriction(IReplicatedStore store, StoredValueValidator values)
{
    /// <summary>The query parameter by which an agent names the pod that needs a Secret, ConfigMap or claim.</summary>
    public const string PodParameter = "pod";

    /// <summary>
    /// Whether this is an agent's list or watch of a ConfigMap or Secret for a pod, which counts as a get (ADR 116).
    /// </summary>
    public static bool IsForPod(Caller caller, string verb, string group, string resource, HttpRequest request) =>
        (verb, group, resource) is ("list" or "watch", "", "configmaps" or "secrets")
        && NodeScope.Of(caller) is not null && request.Query.ContainsKey(PodParameter);

    /// <summary>Checks a request for a single object.</summary>
    /// <param name="verb">As in <see cref="AccessRequest"/>.</param>
    /// <param name="pod">The pod named by <see cref="PodParameter"/>, or "".</param>
    /// <exception cref="ApiException">403.</exception>
    public async ValueTask CheckAsync(
        NodeScope scope, ResourceKey key, string verb, string pod, CancellationToken cancellationToken)
    {
        switch (key.Resource.QualifiedName)
        {
            case "nodes" or "leases.coordination.k8s.io" or "csinodes.storage.k8s.io":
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
            case "volumeattachments.storage.k8s.io":
                if ((await store.ReadAsync(cancellationToken)).Find(key.Resource, null, key.Name) is { } attachment
                    && !scope.Covers(StoredObjects.ToDocument(attachment).Text("spec", "nodeName")))
                {
                    throw ApiErrors.Forbidden(key.Resource, key.Name, $"it is not for {scope}, the node of this agent");
                }

                break;
            case "persistentvolumeclaims" when verb != "get":
                var pods = ObjectKeys.Prefix(Pod.Resource, key.Namespace);
                if (!store.Latest.Range(pods, ObjectKeys.EndOf(pods)).Any(one =>
                    scope.Covers(StoredPods.NodeName(one.Value.Span)) && Uses(one, key.Namespace, key)))
                {
                    throw ApiErrors.Forbidden(
                        key.Resource, key.Name, $"no pod on {scope}, the node of this agent, uses it");
                }

                break;
            case "configmaps"
                when key is { Namespace: ClusterRanges.ConfigMapNamespace, Name: ClusterRanges.ConfigMapName }:
            case "configmaps" when key.Namespace == ClusterFeature.Key.Namespace && key.Name == ClusterFeature.Key.Name:
                // Every agent needs the cluster's address ranges and feature switches.
                break;
            case "secrets" or "configmaps" or "persistentvolumeclaims":
                RejectBackupSetup(key);
                if (pod.Length == 0)
                {
                    throw ApiErrors.Forbidden(
                        key.Resource, key.Name, $"an agent names the pod that needs it, with ?{PodParameter}=NAME");
                }

                // A volume's Secret can be in another namespace than the pod.
                var (home, name) = pod.Split('/') is [{ Length: > 0 } first, { Length: > 0 } second]
                    ? (first, second) : (key.Namespace!, pod);
                if (await PodAsync(home, name, cancellationToken) is not { } user
                    || !scope.Covers(StoredPods.NodeName(user.Value.Span))
                    || !Uses(user, home, key))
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

    // Even for a pod that refers to it, since a node could then read the backups of every volume.
    private static void RejectBackupSetup(ResourceKey key)
    {
        if (key is not { Resource.Plural: "secrets", Namespace: "kube-system", Name: "controlplane-backup" }) return;
        throw ApiErrors.Forbidden(key.Resource, key.Name,
            "it holds the keys of backups, which only servers use; give the pod a Secret of its own");
    }

    private bool Uses(Store.Record pod, string? @namespace, ResourceKey key) =>
        (@namespace == key.Namespace && StoredPods.Uses(pod, key.Resource.Plural, key.Name))
        || (key.Resource.Plural == "secrets" && StoredPods.CsiVolumesOf(store.Latest, StoredObjects.ToDocument(pod))
            .SelectMany(csi => new[] { csi.NodeStageSecretRef, csi.NodePublishSecretRef, csi.NodeExpandSecretRef })
            .Any(secret => secret?.Name == key.Name && secret.Namespace == key.Namespace));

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
