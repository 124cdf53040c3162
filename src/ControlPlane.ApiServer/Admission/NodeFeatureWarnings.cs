using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Api.Kinds.RuntimeClasses;
using ControlPlane.ApiServer.Storage;
using ControlPlane.Store.States;

namespace ControlPlane.ApiServer.Admission;

/// <summary>
/// Warns about pod, Service and NetworkPolicy fields that no node in the cluster supports, based on the nodes'
/// <see cref="RuntimeLabels"/>. Produces no warnings if there are no real nodes or if any node's features are unknown.
/// </summary>
internal sealed class NodeFeatureWarnings(StoreView view, ICollection<string> warnings)
{
    // Bounds the work for each write. A larger cluster is assumed to have every feature.
    private const int NodesReadMax = 32;

    private static readonly byte[] Start = ObjectKeys.Prefix(Node.Resource, null);
    private static readonly byte[] End = ObjectKeys.EndOf(Start);

    private static readonly Requirement PodNetwork =
        new(node => node is { Runtime: not "process", IsRootless: false }, "no node runs images as root");

    /// <summary>Adds the warnings for a document that is being written.</summary>
    public void Add(JsonObject document, ResourceDescriptor resource)
    {
        foreach (var (path, pod) in WorkloadTemplates.Of(document, resource)) CheckPod(pod, path);
        if (resource is { Plural: "networkpolicies", Group: "networking.k8s.io" }) CheckPolicy();
        if (resource.Group != "") return;
        if (resource.Plural == "services") CheckService(document);
        else if (resource.Plural == "pods") CheckPod(document, null);
    }

    public bool AreAllRootless() => !AnyNode(node => !node.IsRootless);

    private void CheckPolicy()
    {
        if (AnyNode(PodNetwork.IsMetBy)) return;
        warnings.Add($"spec: cannot be enforced: {PodNetwork.UnmetReason}. The containers that it selects do not "
            + "start, and host processes ignore it");
    }

    private void CheckService(JsonObject service)
    {
        if (service.Text("spec", "clusterIP") is "" or "None") return;
        if (AnyNode(PodNetwork.IsMetBy)) return;
        warnings.Add("spec.clusterIP: has no effect: no node runs images as root; connect to the addresses in the "
            + "service's endpoints");
    }

    private void CheckPod(JsonObject pod, string? templatePath)
    {
        if (pod.Object("spec") is not { } spec) return;
        var path = templatePath is null ? "spec" : $"{templatePath}.spec";
        var choice = pod.Text("metadata", "annotations", RuntimeLabels.Runtime);
        bool RunsImages(NodeRuntime node) =>
            node.Runtime == "oci" || choice == "images" || (choice != "process" && node.Runtime == "images");
        Requirement images = new(RunsImages, choice == "process"
            ? $"the annotation {RuntimeLabels.Runtime} asks for host processes" : "no node runs images");
        Requirement root = new(node => !node.IsRootless, "no agent runs as root");

        if (spec.TextOrNull("runtimeClassName") is { } name && HandlerOf(name) is not ("runc" or "crun"))
        {
            Require($"{path}.runtimeClassName",
                new Requirement(node => node.Runtime == "oci", "no agent has --runtime oci"));
        }

        if (spec.Count("hostAliases") > 0) Require($"{path}.hostAliases", images);
        if (spec.Count("dnsConfig") > 0) Require($"{path}.dnsConfig", images);
        if (spec.Object("securityContext") is { Count: > 0 } security)
        {
            if (security.Count("sysctls") > 0) Require($"{path}.securityContext.sysctls", images, root);
            if (security.Has("fsGroup")) Require($"{path}.securityContext.fsGroup", root);
            if (security.Count("supplementalGroups") > 0) Require($"{path}.securityContext.supplementalGroups", root);
            if (security.Text("supplementalGroupsPolicy") == "Strict")
            {
                Require($"{path}.securityContext.supplementalGroupsPolicy",
                    new Requirement(node => node.Runtime != "oci", "all agents have --runtime oci"));
            }
        }

        CheckSharedFields(spec, path);
        foreach (var list in (ReadOnlySpan<string>)["initContainers", "containers"])
        {
            foreach (var (index, container) in spec.Items(list).Index())
            {
                CheckSharedFields(container, $"{path}.{list}[{index}]");
                foreach (var field in (ReadOnlySpan<string>)["stdin", "tty"])
                {
                    if (container.Flag(field) == true) Require($"{path}.{list}[{index}].{field}", images);
                }
            }
        }

        // Checks the fields that exist on both the pod and its containers.
        void CheckSharedFields(JsonObject part, string at)
        {
            if (part.Object("resources", "limits") is { } limits && (limits.Has("cpu") || limits.Has("memory")))
            {
                Require($"{at}.resources.limits", root);
            }

            foreach (var (field, value) in part.Object("securityContext") ?? [])
            {
                var restricts = field switch
                {
                    "capabilities" => value.Count("drop") > 0,
                    "readOnlyRootFilesystem" => value.Flag() == true,
                    "allowPrivilegeEscalation" => value.Flag() == false,
                    "seccompProfile" => value.Text("type") == "RuntimeDefault",
                    _ => false,
                };
                if (restricts) Require($"{at}.securityContext.{field}", images);
            }
        }
    }

    private string HandlerOf(string runtimeClass) =>
        view.Find(RuntimeClassAdmission.Resource, null, runtimeClass) is { } record
            ? StoredObjects.ToDocument(record).Text("handler") : runtimeClass;

    private void Require(string path, params Requirement[] needs)
    {
        if (Array.Find(needs, need => !AnyNode(need.IsMetBy)) is { } unmet)
        {
            warnings.Add($"{path}: has no effect: {unmet.UnmetReason}");
        }
    }

    private bool AnyNode(Func<NodeRuntime, bool> qualifies)
    {
        var count = 0;
        var hasRealNode = false;
        foreach (var record in view.Range(Start, End))
        {
            if (++count > NodesReadMax) return true;
            var labels = JsonSearch.Find(record.Value.Span, "metadata"u8, "labels"u8);
            if (!JsonSearch.Find(labels, "controlplane.dev/simulated"u8).IsEmpty) continue;
            var runtime = JsonSearch.TextOf(JsonSearch.Find(labels, "controlplane.dev/runtime"u8));
            var isRootless = JsonSearch.TextOf(JsonSearch.Find(labels, "controlplane.dev/rootless"u8)) == "true";
            if (runtime.Length == 0 || qualifies(new(runtime, isRootless))) return true;
            hasRealNode = true;
        }

        return !hasRealNode;
    }

    private readonly record struct NodeRuntime(string Runtime, bool IsRootless);

    private sealed record Requirement(Func<NodeRuntime, bool> IsMetBy, string UnmetReason);
}
