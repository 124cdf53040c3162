using System.Text.Json;
using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.Jobs;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Kinds.Queues;
using ControlPlane.ApiServer.Storage;
using ControlPlane.Store.States;

namespace ControlPlane.ApiServer.Admission.Tenancy;

/// <summary>Applies a queue's run times to new pods that run to completion, and warns of cuts in templates.</summary>
/// <remarks>An update can only lower a pod's deadline, so it needs no check.</remarks>
internal sealed class RunTimeAdmission(StoredValueValidator values) : AdmissionPlugin
{
    private const string Deadline = "activeDeadlineSeconds";
    private const string Grace = "terminationGracePeriodSeconds";

    public override bool Handles(in AdmissionTarget target) => target.Resource == Pod.Resource
        ? target.CreatesObject
        : target.WritesObject && WorkloadTemplates.ExistIn(target.Resource);

    public override void Mutate(AdmissionRequest request)
    {
        if (request.Resource != Pod.Resource || request.Object.Object("spec") is not { } spec) return;
        if (!RunsToCompletion(spec)) return;
        var limits = LimitsOf(request);
        if (limits == default) return;

        WarnOfCuts(request, "spec", spec, limits, DefaultDeadline.IsMarked(request.Object!));
        spec[Deadline] = limits.DeadlineFor(spec.Number(Deadline) ?? JobDeadlineOf(request));
        if (limits.MaxSeconds is not null && spec.Number(Grace) > RunTimeLimits.GraceSecondsMax)
        {
            spec[Grace] = (long)RunTimeLimits.GraceSecondsMax;
        }
    }

    public override void Validate(AdmissionRequest request)
    {
        if (request.Resource == Pod.Resource) return;
        foreach (var (path, pod) in WorkloadTemplates.Of(request.Object!, request.Resource))
        {
            if (pod.Object("spec") is not { } spec || !RunsToCompletion(spec)) continue;
            var limits = LimitsOf(request);
            var isDefault = DefaultDeadline.IsMarked(pod);
            WarnOfCuts(request, $"{path}.spec", spec, limits, isDefault);
            if (request.Resource != Job.Resource || spec.Has(Deadline)) continue;
            WarnOfCuts(request, "spec", request.Object.Object("spec")!, limits, isDefault);
        }
    }

    private static bool RunsToCompletion(JsonObject spec) => PodWorks.Of(spec) == PodWork.Batch;

    private static void WarnOfCuts(
        AdmissionRequest request, string path, JsonObject spec, RunTimeLimits limits, bool isDefaultDeadline)
    {
        if (limits.MaxSeconds is not { } maxSeconds) return;
        if (!isDefaultDeadline) Warn(Deadline, maxSeconds);
        Warn(Grace, RunTimeLimits.GraceSecondsMax);

        void Warn(string field, long max)
        {
            if (spec.Number(field) is not { } seconds || seconds <= max) return;
            request.Warnings.Add($"{path}.{field}: a pod gets {max} instead of {seconds}, because its queue has "
                + "runTime.max; split the work, or ask an administrator for another queue");
        }
    }

    private RunTimeLimits LimitsOf(AdmissionRequest request)
    {
        if (request.NamespaceRecord is not { } home) return default;
        return RunTimeLimits.Of(QueueLimitAdmission.QueueOf(home), name => SpecOf(request.View, name));
    }

    private QueueSpec? SpecOf(StoreView view, string queue)
    {
        if (view.Find(Queue.Resource, null, queue) is not { } record) return null;

        // This runs for every pod of a Job, and most queues have neither field.
        var json = record.Value.Span;
        if (json.IndexOf("\"runTime\""u8) < 0 && json.IndexOf("\"parent\""u8) < 0) return null;
        if (values.Check(Queue.Resource, record) is not { } valid) return null;
        return JsonSerializer.Deserialize(valid.Value.Span, Queue.TypeInfo)?.Spec;
    }

    private long? JobDeadlineOf(AdmissionRequest request)
    {
        var owner = request.Object.Items("metadata", "ownerReferences")
            .FirstOrDefault(one => one.Text("kind") == "Job" && one.Flag("controller") == true);
        if (owner.Text("name") is not { Length: > 0 } name) return null;
        if (request.View.Find(Job.Resource, request.Namespace, name) is not { } record) return null;
        if (values.Check(Job.Resource, record) is not { } job) return null;
        var seconds = JsonSerializer.Deserialize(job.Value.Span, Job.TypeInfo)?.Spec.ActiveDeadlineSeconds;
        return seconds is null ? null : Math.Clamp(seconds.Value, 1, int.MaxValue);
    }
}
