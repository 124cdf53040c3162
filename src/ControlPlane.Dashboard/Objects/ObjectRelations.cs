using System.Text;
using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.DatabaseServers;
using ControlPlane.Api.Kinds.Namespaces;
using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Api.Kinds.PersistentVolumeClaims;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Kinds.Queues;
using ControlPlane.Api.Kinds.VolumeCopies;
using ControlPlane.Api.Selectors;
using ControlPlane.Health.Objects;

namespace ControlPlane.Dashboard.Objects;

/// <param name="Relation">What the other object is to this one, such as <c>Owner</c>.</param>
/// <param name="Remark">The other object's state, if it is known.</param>
internal sealed record RelatedObject(string Relation, ResourceKey Key, string Remark = "");

/// <summary>Finds the objects that an object refers to or selects, and those that refer to it or select it.</summary>
internal static class ObjectRelations
{
    public const string Missing = "not found";
    private const string Owner = "Owner", Uses = "Uses", Storage = "storage.k8s.io", Rbac = "rbac.authorization.k8s.io";

    // Bounds the documents that are parsed to find references to a popular object.
    private const int ReferrersMax = 200;

    /// <summary>Returns the related objects, except an object's own pods.</summary>
    public static IEnumerable<RelatedObject> Of(ResourceObject item, ClusterSnapshot cluster, ObjectCatalog catalog)
    {
        var document = item.ToDocument();
        var children = cluster.OwnedBy(item.Uid).Where(child => child.Pod is null)
            .OrderByDescending(child => child.Created).ThenBy(child => child.Key.Name, StringComparer.Ordinal)
            .Select(child => new RelatedObject("Owns", child.Key,
                child.View is CustomView ? "" : cluster.SubtreeOf(child).State));
        return ReferencesOf(item, document, catalog)
            .Select(one => IsMissing(one.Key) ? one with { Remark = Missing } : one)
            .Concat(Placement(item, document, cluster)).Concat(children).Concat(Selected(item, document, cluster))
            .Concat(Selectors(item, document, catalog)).Concat(Referrers(item, cluster, catalog))
            .Concat(DatabaseParts(item, cluster))
            .Where(one => one.Key != item.Key).DistinctBy(one => one.Key);

        bool IsMissing(ResourceKey key) => key.Namespace == item.Namespace
            && catalog.Lists.TryGetValue(key.Resource, out var list) && !list.Any(one => one.Key == key)
            && cluster.May(new("list", key.Resource, key.Namespace));
    }

    /// <summary>Returns a pod itself or a workload's pod template, or null for other kinds.</summary>
    public static JsonObject? PodTemplateOf(ResourceObject item, JsonObject document)
    {
        if (item.Resource == Pod.Resource) return document;
        if (item.Resource.Custom is not null) return null;
        return document.Object("spec", "template") ?? document.Object("spec", "jobTemplate", "spec", "template")
            ?? document.Object("template");
    }

    private static IEnumerable<RelatedObject> Placement(
        ResourceObject item, JsonObject document, ClusterSnapshot cluster)
    {
        if (cluster.WorkloadOf(item.Key) is { } workload) yield return new("Part of", workload.Item.Key);
        var namespaceOfPods = PodTemplateOf(item, document) is null ? null : item.Namespace;
        var place = item.Resource == Namespace.Resource ? item.Name : namespaceOfPods;
        if (place is not null && cluster.Find(new(Namespace.Resource, null, place)) is not null
            && cluster.Find(new(Queue.Resource, null, cluster.QueueOf(place))) is { } queue)
        {
            yield return new("Queue", queue.Key);
        }

        if (item.Resource != Queue.Resource) yield break;
        foreach (var name in cluster.Namespaces.Where(name => cluster.QueueOf(name) == item.Name))
        {
            yield return new("Namespaces", new ResourceKey(Namespace.Resource, null, name));
        }
    }

    private static IEnumerable<RelatedObject> DatabaseParts(ResourceObject item, ClusterSnapshot cluster)
    {
        if (item.Resource != DatabaseServer.Resource) yield break;
        var server = item.As<DatabaseServer>();
        if (server.Status.Version is not { } version) yield break;
        var claim = $"{DatabaseSyntax.StemOf(item.Name)}.{server.Spec.Engine}-{version}";
        yield return new("Claim", new ResourceKey(PersistentVolumeClaim.Resource, item.Namespace, claim));
        if (server.Status.Primary is { } primary)
        {
            yield return new("Primary", new ResourceKey(Pod.Resource, item.Namespace, primary));
        }

        var backups = cluster.Supporting.Where(one => one.Key.Namespace == item.Namespace)
            .Where(one => one.View is VolumeBackup backup && backup.Spec.Claim == claim);
        foreach (var backup in backups.OrderByDescending(one => one.Created))
        {
            yield return new("Backups", backup.Key, ((VolumeBackup)backup.View).Status.Phase ?? "");
        }
    }

    // The workloads whose pods a Service, a disruption budget or a network policy selects.
    private static IEnumerable<RelatedObject> Selected(
        ResourceObject item, JsonObject document, ClusterSnapshot cluster) =>
        SelectorOf(item, () => document) is not { } selector ? [] : cluster.Workloads
            .Where(workload => workload.Item.Key.Namespace == item.Namespace
                && workload.PodItems.Any(pod => selector.Matches(pod.Metadata.Labels)))
            .Select(workload => new RelatedObject("Selects", workload.Item.Key, workload.State));

    private static IEnumerable<RelatedObject> Selectors(
        ResourceObject item, JsonObject document, ObjectCatalog catalog) =>
        PodTemplateOf(item, document) is not { } pod ? [] : Listed(catalog)
            .Where(other => other.Namespace == item.Namespace
                && SelectorOf(other, other.ToDocument)?.Matches(pod) == true)
            .Select(other => new RelatedObject("Selected by", other.Key));

    private static LabelSelector? SelectorOf(ResourceObject item, Func<JsonObject> document) =>
        item.Resource.QualifiedName switch
        {
            "services" when document().Object("spec", "selector") is { Count: > 0 } labels =>
                LabelSelector.FromDocument(new() { ["matchLabels"] = labels.DeepClone() }),
            "poddisruptionbudgets.policy" => LabelSelector.FromDocument(document().Object("spec", "selector")),
            "networkpolicies.networking.k8s.io" =>
                LabelSelector.FromDocument(document().Object("spec", "podSelector") ?? []),
            _ => null,
        };

    private static IEnumerable<RelatedObject> Referrers(
        ResourceObject item, ClusterSnapshot cluster, ObjectCatalog catalog)
    {
        if (item.Resource == Node.Resource || item.Resource == Namespace.Resource) return [];

        // A StatefulSet's claims are named only by its pods.
        var watched = item.Resource == Queue.Resource ? cluster.Queues
            : cluster.Workloads.Select(workload => workload.Item)
                .Concat(item.Resource == PersistentVolumeClaim.Resource ? cluster.ItemsOf(Pod.Resource) : []);
        var quotedName = Encoding.UTF8.GetBytes($"\"{item.Name}\"");
        return watched.Select(other => other.Object).Concat(Listed(catalog))
            .Where(other => (item.Namespace is null || other.Namespace == item.Namespace)
                && other.Content.Span.IndexOf(quotedName) >= 0)
            .Take(ReferrersMax)
            .SelectMany(other => ReferencesOf(other, other.ToDocument(), catalog).Where(one => one.Key == item.Key)
                .Select(one => new RelatedObject(one.Relation switch
                {
                    Owner => "Owns",
                    "Parent" => "Children",
                    "Service" => "Endpoints",
                    "Scales" => "Scaled by",
                    _ => "Used by",
                }, other.Key)));
    }

    private static IEnumerable<ResourceObject> Listed(ObjectCatalog catalog) =>
        catalog.Lists.OrderBy(list => list.Key.QualifiedName, StringComparer.Ordinal).SelectMany(list => list.Value);

    private static List<RelatedObject> ReferencesOf(ResourceObject item, JsonObject document, ObjectCatalog catalog)
    {
        var found = new List<RelatedObject>();
        foreach (var owner in document.Items("metadata", "ownerReferences")) AddReference(Owner, owner);
        var spec = document.Object("spec");
        switch (item.Resource.QualifiedName)
        {
            case "persistentvolumeclaims" or "persistentvolumes":
                Add("Volume", "", "PersistentVolume", spec.Text("volumeName"));
                Add("Claim", "", "PersistentVolumeClaim", spec.Text("claimRef", "name"), spec.Object("claimRef"));
                Add("Class", Storage, "StorageClass", spec.Text("storageClassName"));
                break;
            case "horizontalpodautoscalers.autoscaling":
                AddReference("Scales", spec.Object("scaleTargetRef"));
                break;
            case "ingresses.networking.k8s.io":
                foreach (var backend in spec.Items("rules").SelectMany(rule => rule.Items("http", "paths"))
                    .Select(path => path.Object("backend")).Append(spec.Object("defaultBackend")))
                {
                    Add("Routes to", "", "Service", backend.Text("service", "name"));
                }

                foreach (var tls in spec.Items("tls")) Add(Uses, "", "Secret", tls.Text("secretName"));
                Add("Class", "networking.k8s.io", "IngressClass", spec.Text("ingressClassName"));
                break;
            case $"rolebindings.{Rbac}" or $"clusterrolebindings.{Rbac}":
                Add("Role", Rbac, document.Text("roleRef", "kind"), document.Text("roleRef", "name"));
                foreach (var subject in document.Items("subjects")) AddReference("Subjects", subject);
                break;
            case "endpointslices.discovery.k8s.io":
                Add("Service", "", "Service", document.Text("metadata", "labels", "kubernetes.io/service-name"));
                break;
            case "endpoints":
                Add("Service", "", "Service", item.Name);
                break;
            case "statefulsets.apps":
                Add(Uses, "", "Service", spec.Text("serviceName"));
                break;
            case "queues.controlplane.dev":
                Add("Parent", Queue.Resource.Group, "Queue", spec.Text("parent"));
                break;
            case "events":
                AddReference("About", document.Object("involvedObject"));
                break;
            case var name when item.Resource.Custom is not null:
                Add("Definition", "apiextensions.k8s.io", "CustomResourceDefinition", name);
                break;
        }

        if (PodTemplateOf(item, document).Object("spec") is not { } pod) return found;
        Add("Node", "", "Node", pod.Text("nodeName"));
        foreach (var (kind, name) in MountedBy(pod)) Add(Uses, "", kind, name);
        Add(Uses, "", "ServiceAccount", pod.Text("serviceAccountName"));
        Add(Uses, "scheduling.k8s.io", "PriorityClass", pod.Text("priorityClassName"));
        Add(Uses, "node.k8s.io", "RuntimeClass", pod.Text("runtimeClassName"));
        Add("Group", "scheduling.k8s.io", "PodGroup", pod.Text("schedulingGroup", "podGroupName"));
        return found;

        void AddReference(string relation, JsonObject? reference) =>
            Add(relation, reference.Text("apiVersion"), reference.Text("kind"), reference.Text("name"), reference);

        void Add(string relation, string group, string kind, string name, JsonObject? reference = null)
        {
            if (name.Length > 0
                && catalog.KeyOf(group, kind, reference.TextOrNull("namespace") ?? item.Namespace, name) is { } key)
            {
                found.Add(new(relation, key));
            }
        }
    }

    // Yields an empty name for each field that is not set.
    private static IEnumerable<(string Kind, string Name)> MountedBy(JsonObject pod)
    {
        foreach (var volume in pod.Items("volumes").SelectMany(one => one.Items("projected", "sources").Append(one)))
        {
            yield return ("PersistentVolumeClaim", volume.Text("persistentVolumeClaim", "claimName"));
            yield return ("ConfigMap", volume.Text("configMap", "name"));
            yield return ("Secret", volume.TextOrNull("secret", "secretName") ?? volume.Text("secret", "name"));
        }

        foreach (var container in pod.Items("initContainers").Concat(pod.Items("containers")))
        {
            foreach (var source in container.Items("envFrom"))
            {
                yield return ("ConfigMap", source.Text("configMapRef", "name"));
                yield return ("Secret", source.Text("secretRef", "name"));
            }

            foreach (var variable in container.Items("env"))
            {
                yield return ("ConfigMap", variable.Text("valueFrom", "configMapKeyRef", "name"));
                yield return ("Secret", variable.Text("valueFrom", "secretKeyRef", "name"));
            }
        }

        foreach (var secret in pod.Items("imagePullSecrets")) yield return ("Secret", secret.Text("name"));
    }
}
