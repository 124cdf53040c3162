using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Api.Kinds.Pods;

namespace ControlPlane.Backups.Volumes;

/// <summary>
/// Pulls the images of a claim's pods on the destination of a move, while they still run. It does so with a pod that
/// runs <c>true</c>, because an agent can read only the pull secrets of its own pods.
/// </summary>
internal sealed class ImagePrefetch(VolumeOperation operation)
{
    private static readonly TimeSpan PullTimeout = TimeSpan.FromMinutes(15);

    /// <returns>A warning, or null.</returns>
    /// <exception cref="VolumeCopyException">The node cannot get an image.</exception>
    public async Task<string?> RunAsync(List<Pod> pods, string node)
    {
        string? warning = null;
        var running = pods.Where(pod => pod.IsAlive && pod.Status.Phase == PodPhase.Running);
        foreach (var pod in running.DistinctBy(pod => pod.Metadata.ControllerRef?.Uid))
        {
            operation.Step = $"pulling the images of pod {pod.Metadata.Name} on node {node}";
            try
            {
                var original = await operation.Client.GetAsync(pod.ToKey(), operation.Stop);
                await PullAsync(PodFor(original.ToDocument(), node), node);
            }
            catch (ApiException rejection) when (rejection.Status.Code < 500)
            {
                warning = $"the images were not pulled in advance: {rejection.Message}";
            }
        }

        return warning;
    }

    private async Task PullAsync(JsonObject document, string node)
    {
        var client = operation.Client;
        var created = await client.CreateAsync<Pod>(operation.Namespace, document, operation.Stop);
        var pod = await Poll.UntilAsync(
            () => client.GetAsync<Pod>(operation.Namespace, created.Metadata.Name, operation.Stop),
            HasEnded, TimeSpan.FromMilliseconds(250), PullTimeout, operation.Time, operation.Stop);
        await client.DeleteIfExistsAsync(created, operation.Stop);
        var failure = pod.Status.ContainerStatuses.Select(PodObstacle.Of)
            .FirstOrDefault(obstacle => obstacle?.Cause == PodObstacleCause.ImagePull);
        if (failure is null) return;
        throw new VolumeCopyException($"nothing was stopped, because node {node} cannot get an image: "
            + $"{failure.Message}; correct that, or scale the workload to 0 first");

        // An image without `true` fails to start, but has been pulled.
        static bool HasEnded(Pod pod) => pod.IsFinished || (!pod.Status.ContainerStatuses.IsEmpty
            && pod.Status.ContainerStatuses.All(status => status.State.Waiting?.Reason != "ContainerCreating"));
    }

    // Has what quotas, Pod Security and the pull depend on, but no labels, volumes, variables or token.
    private JsonObject PodFor(JsonObject original, string node)
    {
        var spec = Select(original.Object("spec")!, "securityContext", "imagePullSecrets", "tolerations",
            "serviceAccountName", "runtimeClassName", "hostUsers");
        spec["nodeName"] = node;
        spec["restartPolicy"] = "Never";
        spec["automountServiceAccountToken"] = false;
        spec["terminationGracePeriodSeconds"] = 1;
        var containers = original.Items("spec", "containers").Concat(original.Items("spec", "initContainers"))
            .DistinctBy(container => container.Text("image"))
            .Select(one => Select(one, "name", "image", "imagePullPolicy", "securityContext", "resources")).ToList();
        foreach (var container in containers) container.SetTexts("command", ["true"]);
        spec["containers"] = new JsonArray([.. containers]);

        var pod = new JsonObject { ["spec"] = spec };
        pod.Metadata()["generateName"] = "volume-move-";
        pod.Metadata()["annotations"] = Select(original.Object("metadata", "annotations") ?? [], RuntimeLabels.Runtime);
        pod.Metadata()["ownerReferences"] = new JsonArray(new JsonObject
        {
            ["apiVersion"] = operation.Item.Resource.Kind.ApiVersion,
            ["kind"] = operation.Item.Resource.Kind.Kind,
            ["name"] = operation.Item.Name,
            ["uid"] = operation.Item.Uid,
        });
        return pod;
    }

    private static JsonObject Select(JsonObject source, params string[] fields)
    {
        var selected = new JsonObject();
        foreach (var name in fields.Where(source.ContainsKey)) selected[name] = source[name]?.DeepClone();
        return selected;
    }
}
