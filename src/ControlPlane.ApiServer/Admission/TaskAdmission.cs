using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.Jobs;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.ApiServer.Authorization;
using ControlPlane.ApiServer.Storage;

namespace ControlPlane.ApiServer.Admission;

/// <summary>
/// Guards the annotations by which a pod gets a job's results (ADR 246), and gives tasks their default for a lost node.
/// </summary>
internal sealed class TaskAdmission(IAuthorizer authorizer) : AdmissionPlugin
{
    private const int DefaultLostAfterSeconds = 300, DefaultUnattachedSeconds = 900;

    public override bool Handles(in AdmissionTarget target) => target.Resource == Pod.Resource
        ? target.WritesObject || target.Subresource == EphemeralContainerRules.Subresource
        : target.WritesObject && WorkloadTemplates.ExistIn(target.Resource);

    public override void Mutate(AdmissionRequest request)
    {
        var isPod = request.Resource == Pod.Resource;
        if (isPod && request.OldObject is not null) return;
        if (isPod && request.Object.At("metadata", "labels", JobMarkers.NameLabel) is not null)
        {
            SetLostAfter(request);
            SetUnattachedLimit(request);
        }

        if (!isPod || ReadsResults(request.Object!)) PinSources(request);
    }

    private static void PinSources(AdmissionRequest request)
    {
        foreach (var (path, pod) in PodsIn(request.Object, request.Resource))
        {
            if (pod.Object("metadata", "annotations") is not { } annotations) continue;
            if (annotations.TextOrNull(TaskSource.Resume) is { } resume and not TaskSource.OwnJob)
            {
                annotations[TaskSource.Resume] = $"{Pin(request, path, TaskSource.Resume, TaskSource.Parse(resume))}";
            }

            if (annotations.TextOrNull(TaskSource.Inputs) is not { } text) continue;
            var inputs = TaskSource.ParseInputs(text)
                .ToDictionary(one => one.Key, one => Pin(request, path, TaskSource.Inputs, one.Value));
            var volumes = pod.Items("spec", "volumes").Where(one => one.At("emptyDir") is not null);
            if (inputs.Keys.Except(volumes.Select(one => one.Text("name"))).Any())
            {
                throw Invalid(request, path, TaskSource.Inputs, text, "write VOLUME=JOB, with an emptyDir's name");
            }

            annotations[TaskSource.Inputs] = TaskSource.FormatInputs(inputs);
        }
    }

    // Also for a change of an existing object, whose new command or image would read the files.
    public override void Validate(AdmissionRequest request)
    {
        // Most pods end here, without an allocation.
        if (request.Resource == Pod.Resource && (request.Object is null || !ReadsResults(request.Object))) return;
        RequireRightToFetch(request);
    }

    private void RequireRightToFetch(AdmissionRequest request)
    {
        var readers = PodsIn(request.Object, request.Resource).Where(one => ReadsResults(one.Pod)).ToList();
        if (readers.Count == 0) return;
        var before = PodsIn(request.OldObject, request.Resource).ToList();
        if (readers.TrueForAll(now => before.Exists(old => old.Path == now.Path && IsSame(old.Pod, now.Pod)))) return;
        var fetch = AccessRequest.For("create", Pod.Resource, request.Namespace, subresource: "exec");
        if (authorizer.Allows(request.Caller, fetch)) return;
        throw ApiErrors.Forbidden(request.Resource, request.Name, $"{TaskSource.Resume} and {TaskSource.Inputs} read "
            + "a job's results, which needs the permission to create pods/exec; ask for it, or remove them");
    }

    private static bool IsSame(JsonObject old, JsonObject now) => JsonNode.DeepEquals(old["spec"], now["spec"])
        && ((string[])[TaskSource.Resume, TaskSource.Inputs]).All(name => ValueOf(old, name) == ValueOf(now, name));

    private static bool ReadsResults(JsonObject pod) =>
        (ValueOf(pod, TaskSource.Resume) ?? ValueOf(pod, TaskSource.Inputs)) is not null;

    private static string? ValueOf(JsonObject pod, string name) => pod.TextOrNull("metadata", "annotations", name);

    private static IEnumerable<(string Path, JsonObject Pod)> PodsIn(JsonObject? document, ResourceDescriptor resource)
    {
        if (document is null) return [];
        if (resource == Pod.Resource) return [("", document)];
        return WorkloadTemplates.Of(document, resource).Select(one => ($"{one.Path}.", one.Pod));
    }

    // A second copy of a task could damage a shared volume, or would start without the last files.
    private static void SetLostAfter(AdmissionRequest request)
    {
        var pod = request.Object!;
        if (ValueOf(pod, TaskSource.Resume) is not null) return;
        var isRepeatable = pod.Items("spec", "volumes").All(volume => volume.Any(
            source => source.Key is "emptyDir" or "configMap" or "secret" or "downwardAPI" or "projected" or "ephemeral"
                || source.Value is JsonObject fields && fields.Flag("readOnly") == true));
        if (!isRepeatable) return;
        pod.Metadata().ObjectOrNew("annotations")[JobMarkers.LostAfterSeconds] ??= $"{DefaultLostAfterSeconds}";
    }

    // A shell on a terminal outlives its client, and would hold its GPUs forever.
    private static void SetUnattachedLimit(AdmissionRequest request)
    {
        var pod = request.Object!;
        var isEndless = pod.Items("spec", "containers").FirstOrDefault().Flag("tty") == true
            && pod.At("spec", "activeDeadlineSeconds") is null;
        if (!isEndless) return;
        pod.Metadata().ObjectOrNew("annotations")[JobMarkers.UnattachedSeconds] ??= $"{DefaultUnattachedSeconds}";
    }

    private static TaskSource Pin(AdmissionRequest request, string path, string annotation, TaskSource source)
    {
        if (source.Uid.Length > 0) return source;
        var record = source.Name.Length == 0 ? null : request.View.Find(Job.Resource, request.Namespace, source.Name);
        if (record is null)
        {
            throw Invalid(request, path, annotation, source.Name, "no Job of the namespace has that name; create it");
        }

        return source with { Uid = StoredObjects.ToDocument(record).Text("metadata", "uid") };
    }

    private static ApiException Invalid(
        AdmissionRequest request, string path, string annotation, string value, string detail)
    {
        var errors = new FieldErrors();
        errors.Invalid($"{path}metadata.annotations[{annotation}]", Fields.Show(JsonValue.Create(value)), detail);
        return ApiErrors.Invalid(request.Resource.Kind, request.Name, errors);
    }
}
