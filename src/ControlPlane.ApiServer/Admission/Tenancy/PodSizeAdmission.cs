using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.Pods;

namespace ControlPlane.ApiServer.Admission.Tenancy;

/// <summary>
/// Bounds the work that one pod causes in the scheduler and in an agent, which all teams share. A stored pod or
/// template that exceeds a limit can be updated as long as it does not grow.
/// </summary>
internal sealed class PodSizeAdmission : AdmissionPlugin
{
    private static readonly Limit[] Limits =
    [
        // The status of all containers must fit in the object, and each change rewrites it.
        new("containers", 100, "split it into several pods",
            spec => spec.Count("containers") + spec.Count("initContainers") + spec.Count("ephemeralContainers")),
        new("volumes", 500, "combine ConfigMaps and Secrets in a projected volume", spec => spec.Count("volumes")),

        // Each is evaluated for all nodes, also when placing the pods that it selects.
        new("pod affinity terms and spread constraints", 64, "select the pods by a common label",
            spec => spec.Count("topologySpreadConstraints") + TermCountOf(spec.Object("affinity", "podAffinity"))
                + TermCountOf(spec.Object("affinity", "podAntiAffinity"))),
        new("JSON values", 20_000, "shorten its longest list, or move the data to a ConfigMap", ValueCountOf),
    ];

    public override bool Handles(in AdmissionTarget target) => target.Resource == Pod.Resource
        ? target.WritesObject || target.Subresource == "ephemeralcontainers"
        : target.WritesObject && WorkloadTemplates.ExistIn(target.Resource);

    public override void Validate(AdmissionRequest request)
    {
        foreach (var limit in Limits)
        {
            var (path, count) = LargestOf(request.Object, limit);
            if (count <= limit.Max || count <= LargestOf(request.OldObject, limit).Count) continue;

            var errors = new FieldErrors();
            errors.Forbidden(path, $"has {count} {limit.Subject}, and the limit is {limit.Max}; {limit.Remedy}");
            throw ApiErrors.Invalid(request.Resource.Kind, request.Name, errors);
        }

        (string Path, int Count) LargestOf(JsonObject? document, Limit limit)
        {
            if (document is null) return default;
            if (request.Resource == Pod.Resource) return ("spec", limit.CountOf(document.Object("spec")));
            return WorkloadTemplates.Of(document, request.Resource)
                .Select(one => (Path: $"{one.Path}.spec", Count: limit.CountOf(one.Pod.Object("spec"))))
                .DefaultIfEmpty().MaxBy(one => one.Count);
        }
    }

    // Runs for every new pod, so it uses indexes: the enumerators would allocate.
    private static int ValueCountOf(JsonNode? value)
    {
        var count = 1;
        if (value is JsonObject members)
        {
            for (var i = 0; i < members.Count; i++) count += ValueCountOf(members.GetAt(i).Value);
        }
        else if (value is JsonArray items)
        {
            for (var i = 0; i < items.Count; i++) count += ValueCountOf(items[i]);
        }

        return count;
    }

    private static int TermCountOf(JsonObject? affinity) =>
        affinity.Count("requiredDuringSchedulingIgnoredDuringExecution")
        + affinity.Count("preferredDuringSchedulingIgnoredDuringExecution");

    private sealed record Limit(string Subject, int Max, string Remedy, Func<JsonObject?, int> CountOf);
}
