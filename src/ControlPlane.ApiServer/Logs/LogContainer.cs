using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.ApiServer.Administration;

namespace ControlPlane.ApiServer.Logs;

/// <summary>
/// Selects the container of a log request and checks that it has a log, with Kubernetes' error messages.
/// </summary>
internal static class LogContainer
{
    private const string DefaultContainerAnnotation = "kubectl.kubernetes.io/default-container";

    /// <exception cref="ApiException">400 if the container does not exist or the choice is ambiguous.</exception>
    public static string Choose(JsonObject pod, string podName, string requested)
    {
        var spec = pod.Object("spec");
        var containers = NamesIn(spec, "containers");
        var initContainers = NamesIn(spec, "initContainers");
        if (requested.Length > 0)
        {
            if (containers.Contains(requested) || initContainers.Contains(requested)
                || NamesIn(spec, "ephemeralContainers").Contains(requested))
            {
                return requested;
            }

            throw ApiErrors.BadRequest($"container {requested} is not valid for pod {podName}");
        }

        if (containers.Count == 1) return containers[0];
        if (pod.Metadata().Object("annotations").Text(DefaultContainerAnnotation) is { Length: > 0 } named
            && containers.Contains(named))
        {
            return named;
        }

        var choice =
            $"a container name must be specified for pod {podName}, choose one of: [{string.Join(' ', containers)}]";
        if (initContainers.Count > 0) choice += $" or one of the init containers: [{string.Join(' ', initContainers)}]";
        throw ApiErrors.BadRequest(choice);
    }

    /// <exception cref="ApiException">400 if the container has not started or has no previous run.</exception>
    public static void RequireLog(JsonObject pod, string podName, string container, bool isPrevious)
    {
        var status = StatusOf(pod.Object("status"), container);
        if (isPrevious)
        {
            if (status.Object("lastState").Object("terminated") is not null) return;
            throw ApiErrors.BadRequest($"previous terminated container \"{container}\" in pod \"{podName}\" not found");
        }

        var state = status.Object("state");
        if (state.Object("running") is not null || state.Object("terminated") is not null
            || status.Object("lastState").Object("terminated") is not null)
        {
            return;
        }

        // A terminated pod without container statuses can still have a log, so let the agent decide.
        if (pod.Object("status").Text("phase") is PodPhase.Succeeded or PodPhase.Failed) return;
        var reason = state.Object("waiting").Text("reason") is { Length: > 0 } given ? given : "ContainerCreating";
        if (reason is "ErrImagePull" or "ImagePullBackOff") reason = "trying and failing to pull image";
        throw ApiErrors.BadRequest($"container \"{container}\" in pod \"{podName}\" is waiting to start: {reason}")
            .WithCause(StatusCauses.ContainerWaiting);
    }

    private static JsonObject? StatusOf(JsonObject? status, string container)
    {
        foreach (var list in (ReadOnlySpan<string>)
            ["containerStatuses", "initContainerStatuses", "ephemeralContainerStatuses"])
        {
            foreach (var item in status?[list] as JsonArray ?? [])
            {
                if (item is JsonObject candidate && candidate.Text("name") == container) return candidate;
            }
        }

        return null;
    }

    private static List<string> NamesIn(JsonObject? spec, string list) =>
        [.. (spec?[list] as JsonArray ?? []).OfType<JsonObject>().Select(container => container.Text("name"))];
}
