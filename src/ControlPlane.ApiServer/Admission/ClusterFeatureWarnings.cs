using ControlPlane.Api.Kinds.Clusters;
using ControlPlane.Api.Kinds.DaemonSets;
using ControlPlane.Api.Kinds.Deployments;
using ControlPlane.Api.Kinds.Ingresses;
using ControlPlane.Api.Kinds.NetworkPolicies;
using ControlPlane.Api.Kinds.PersistentVolumes;
using ControlPlane.Api.Kinds.Queues;
using ControlPlane.Api.Kinds.Services;
using ControlPlane.Api.Kinds.StorageClasses;
using ControlPlane.ApiServer.Storage;

namespace ControlPlane.ApiServer.Admission;

/// <summary>Warns about ignored fields, and about objects that need a disabled feature or a missing object.</summary>
internal static class ClusterFeatureWarnings
{
    public static void Add(AdmissionRequest request)
    {
        switch (request.Resource)
        {
            case { Plural: "ingresses", Group: "networking.k8s.io" }:
                CheckIngress(request);
                break;
            case { Plural: "networkpolicies", Group: "networking.k8s.io" }:
                CheckImportedNetwork(request);
                break;
            case { Plural: "persistentvolumeclaims", Group: "" }:
                CheckClaim(request);
                break;
            case { Plural: "queues", Group: "controlplane.dev" }:
                CheckQueue(request);
                break;
            case { Plural: "services", Group: "" }:
                CheckService(request);
                break;
        }
    }

    private static void CheckQueue(AdmissionRequest request)
    {
        var parent = request.Object.Text("spec", "parent");
        if (parent is "" or Queue.DefaultName || request.View.Find(Queue.Resource, null, parent) is not null) return;
        request.Warnings.Add($"spec.parent: there is no queue \"{Excerpt.Of(parent, 63)}\"; the pods of this queue "
            + "wait until it is created");
    }

    private static void CheckIngress(AdmissionRequest request)
    {
        var inSpec = request.Object.TextOrNull("spec", "ingressClassName");
        var name = inSpec ?? request.Object.TextOrNull("metadata", "annotations", IngressRules.LegacyClassAnnotation);
        if (name is null or BuiltInIngress.ClassName) Require(request, ClusterFeature.Ingress, "spec");
        else if (request.View.Find(IngressClassView.Resource, null, name) is null
            && BuiltInIngress.DescribeMissingClass(name, [], request.View.Settings()) is { } problem)
        {
            request.Warnings.Add($"{(inSpec is null ? "metadata.annotations" : "spec.ingressClassName")}: {problem}");
        }
    }

    // An import lists its policy first, so a workload that exists is of an earlier import, which had no policy.
    private static void CheckImportedNetwork(AdmissionRequest request)
    {
        const int NamesMax = 100;
        if (request.OldObject is not null) return;
        var names = request.Object.Text("metadata", "annotations", ImportedNetwork.Annotation)
            .Split(',', StringSplitOptions.RemoveEmptyEntries).Take(NamesMax);
        var running = names.Where(name => Has(Deployment.Resource, name) || Has(DaemonSet.Resource, name)).ToList();
        if (running.Count == 0) return;
        request.Warnings.Add($"this closes the unpublished ports of {string.Join(", ", running)} to Ingresses and to "
            + "pods outside the project; to admit a client, add another NetworkPolicy");

        bool Has(ResourceDescriptor kind, string name) => request.View.Find(kind, request.Namespace, name) is not null;
    }

    private static void CheckClaim(AdmissionRequest request)
    {
        var spec = request.Object.At("spec");
        var className = spec.Text("storageClassName");
        if (request.OldObject is null && className is not ("" or "local") && spec.Text("volumeName") == ""
            && request.View.Find(StorageClass.Resource, null, className) is null)
        {
            request.Warnings.Add($"spec.storageClassName: there is no class \"{Excerpt.Of(className, 60)}\", so the "
                + "claim waits for a volume with that name as its class; to use the default class, remove the field");
        }

        if (spec.At("dataSourceRef") is not null && spec.Text("storageClassName") is not ("" or "local") and var name
            && request.View.Find(StorageClass.Resource, null, name) is { } found
            && StoredObjects.ToDocument(found).Text("provisioner") == StorageClass.Local)
        {
            request.Warnings.Add($"spec.dataSourceRef: {StorageWarnings.NoCopy}");
        }
    }

    private static void CheckService(AdmissionRequest request)
    {
        var spec = request.Object.Object("spec") ?? [];
        var external = spec.Texts("externalIPs");
        if (external.Except(ExternalIpRanges.Of(request.View.Settings()).Allowed(external)).FirstOrDefault() is { } ip)
        {
            request.Warnings.Add($"spec.externalIPs: {ip} has no effect; an administrator can add its range to "
                + $"{ExternalIpRanges.Key} in the ConfigMap {ClusterFeature.Key.Namespace}/{ClusterFeature.Key.Name}");
        }

        var aliases = request.Object.Text("metadata", "annotations", ServiceAliases.Annotation);
        if (aliases != string.Join(',', ServiceAliases.Parse(aliases)))
        {
            request.Warnings.Add($"{ServiceAliases.Annotation}: part of \"{Excerpt.Of(aliases, 60)}\" has no effect; "
                + $"list at most {ServiceAliases.CountMax} lowercase DNS names, separated only by commas");
        }

        if (spec.Text("type") != "LoadBalancer" || spec.Has("loadBalancerClass")) return;
        if (!Require(request, ClusterFeature.LoadBalancer, "spec.type")) return;
        if (spec.Items("ports").Any(port => port.Text("protocol") == "SCTP"))
        {
            request.Warnings.Add("spec.ports: a load balancer with an SCTP port gets no address; move that port to a "
                + "Service of type NodePort");
        }

        var ofMetalLb = request.Object.Object("metadata", "annotations")?.Select(pair => pair.Key)
            .FirstOrDefault(key => key.Split('/')[0] is "metallb.io" or "metallb.universe.tf");
        if (ofMetalLb is not null)
        {
            request.Warnings.Add($"{ofMetalLb}: has no effect: the Service gets the addresses of the nodes; to leave "
                + "it to MetalLB, set spec.loadBalancerClass");
        }

        if (spec.TextOrNull("loadBalancerIP") is { } wanted && wanted != request.View.Settings().FloatingAddress)
        {
            request.Warnings.Add("spec.loadBalancerIP: has no effect: it can name only the floating address");
        }
    }

    private static bool Require(AdmissionRequest request, ClusterFeature feature, string path)
    {
        if (request.View.IsEnabled(feature)) return true;
        request.Warnings.Add($"{path}: has no effect without a third-party controller; to use the built-in one, "
            + $"run: controlplane feature enable {feature.Name}");
        return false;
    }
}
