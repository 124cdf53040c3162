using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.ApiServer.Auditing;
using ControlPlane.Store.States;

namespace ControlPlane.ApiServer.Admission.PodSecurity;

/// <summary>
/// Enforces the Pod Security Standard that a namespace's labels select, and warns about workloads whose pods would
/// violate it. From the baseline level on, a pod also cannot run as host processes (ADR 52).
/// </summary>
internal sealed class PodSecurityAdmission : AdmissionPlugin
{
    public override bool Handles(in AdmissionTarget target) => target.Resource == Pod.Resource
        ? target.Operation is AdmissionOperation.Create or AdmissionOperation.Update && target.Subresource != "eviction"
        : target.WritesObject && WorkloadTemplates.ExistIn(target.Resource);

    // A status patch without its spec still passes Mutate, and the other fast paths cannot change annotations.
    public override bool BlocksFastPath(StoreView view, in AdmissionTarget target) => false;

    // Agents obey this annotation whatever their default runtime is, so it overrides --runtime process.
    public override void Mutate(AdmissionRequest request)
    {
        if (request.Resource != Pod.Resource || RuntimeOf(request.Object) == "images") return;
        var before = RuntimeOf(request.OldObject);
        var after = RuntimeOf(request.Object);
        if (!request.Target.CreatesObject && before == after) return;
        var policy = SecurityPolicy.Of(request.NamespaceRecord).Enforce;
        if (policy.IsPrivileged) return;
        if (after == "")
        {
            request.Object!.Metadata().ObjectOrNew("annotations")[RuntimeLabels.Runtime] = "images";
        }
        else if (!request.Target.CreatesObject)
        {
            throw Violates(request, policy,
                [new("host processes", $"the annotation {RuntimeLabels.Runtime} can only be set to \"images\"")]);
        }
    }

    public override void Validate(AdmissionRequest request)
    {
        if (request.Subresource is not (null or "ephemeralcontainers")) return;
        var (enforce, warn, audit) = SecurityPolicy.Of(request.NamespaceRecord);
        if (enforce.IsPrivileged && warn.IsPrivileged && audit.IsPrivileged) return;
        var pod = request.Object!;
        if (request.Resource != Pod.Resource)
        {
            foreach (var template in WorkloadTemplates.Of(pod, request.Resource))
            {
                Audit(template.Pod, audit);
                Warn(request, template.Pod, warn);
            }

            return;
        }

        // A pod that predates the level can still be relabeled and lose its finalizers, but cannot run new code.
        if (request.OldObject is { } old && ImagesOf(old).SequenceEqual(ImagesOf(pod))) return;
        Audit(pod, audit);
        if (PodSecurityChecks.Evaluate(pod, enforce) is { Count: > 0 } violations)
        {
            throw Violates(request, enforce, violations);
        }

        Warn(request, pod, warn);
    }

    private static void Warn(AdmissionRequest request, JsonObject pod, SecurityPolicy warn)
    {
        if (Describe(pod, warn) is { } message) request.Warnings.Add(message);
    }

    private static void Audit(JsonObject pod, SecurityPolicy audit)
    {
        if (AuditRecord.Current is { } record && Describe(pod, audit) is { } message)
        {
            record.Annotate(SecurityPolicy.LabelPrefix + "audit-violations", message);
        }
    }

    private static string? Describe(JsonObject pod, SecurityPolicy policy) =>
        PodSecurityChecks.Evaluate(pod, policy) is { Count: > 0 } findings
            ? $"would violate PodSecurity \"{policy}\": {string.Join(", ", findings)}" : null;

    private static string RuntimeOf(JsonObject? pod) => pod.Text("metadata", "annotations", RuntimeLabels.Runtime);

    private static IEnumerable<string> ImagesOf(JsonObject pod) =>
        ((string[])["initContainers", "containers", "ephemeralContainers"])
            .SelectMany(list => pod.Items("spec", list)).Select(container => container.Text("image"));

    private static ApiException Violates(
        AdmissionRequest request, SecurityPolicy policy, List<SecurityViolation> violations) => ApiErrors.Forbidden(
        Pod.Resource, request.Name, $"violates PodSecurity \"{policy}\": {string.Join(", ", violations)}");
}
