using System.Buffers;
using System.Collections.Immutable;
using System.Text;
using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Schemas;
using ControlPlane.ApiServer.Admission;
using ControlPlane.ApiServer.Storage;
using ControlPlane.Store.Commands;
using ControlPlane.Store.States;

namespace ControlPlane.ApiServer.Writes;

/// <summary>
/// Binds a pod to a node. A scheduling round commits as one log entry, with a separate comparison for each pod.
/// </summary>
internal sealed class Binding(AdmissionChain admission, PodBinding binding, WriteRequest options)
    : Write(admission, [])
{
    private static readonly AdmissionTarget Target = new(Pod.Resource, "binding", AdmissionOperation.Create);

    // None of these needs escaping in JSON.
    private static readonly SearchValues<char> NameCharacters =
        SearchValues.Create("abcdefghijklmnopqrstuvwxyz0123456789-.");

    public override ApiException ConflictError() => ApiErrors.StaleConflict(Pod.Resource, binding.Name);

    protected override bool TryFastPath(StoreView view, out Transaction? transaction)
    {
        transaction = null;
        if (options.DryRun || !Admission.AllowsFastPath(view, Target)) return false;
        var record = Context.Require(view, new(Pod.Resource, binding.Namespace, binding.Name));
        if (Splice(record.Value.Span) is not { } bound) return false;
        transaction = Transaction.PutIf(record.Key, record.Modified, bound);
        return true;
    }

    protected internal override AdmissionRequest Build(StoreView view)
    {
        var metadata = new JsonObject { ["name"] = binding.Name, ["namespace"] = binding.Namespace };
        if (binding.Uid.Length > 0) metadata["uid"] = binding.Uid;
        foreach (var (name, value) in binding.Annotations ?? ImmutableDictionary<string, string>.Empty)
        {
            metadata.ObjectOrNew("annotations")[name] = value;
        }

        return new(Target, options.Caller, view, Warnings)
        {
            Namespace = binding.Namespace,
            PathName = binding.Name,
            Object = new()
            {
                ["kind"] = "Binding",
                ["apiVersion"] = "v1",
                ["metadata"] = metadata,
                ["target"] = new JsonObject { ["kind"] = "Node", ["name"] = binding.NodeName },
            },
            DryRun = options.DryRun,
        };
    }

    protected internal override void Validate(AdmissionRequest request)
    {
        var errors = new FieldErrors();
        if (request.Object.Text("target", "name").Length == 0) errors.Required("target.name");
        MetadataValidation.ValidateAnnotations(
            request.Object.Object("metadata", "annotations"), "metadata.annotations", errors);
        if (errors.Any) throw ApiErrors.Invalid(new GroupVersionKind("", "v1", "Binding"), binding.Name, errors);
    }

    protected internal override Transaction? Commit(AdmissionRequest request)
    {
        var record = Context.Require(request.View, new(Pod.Resource, binding.Namespace, binding.Name));
        var pod = StoredObjects.ToDocument(record);
        var metadata = pod.Metadata();
        if (binding.Uid.Length > 0 && binding.Uid != metadata.Text("uid"))
        {
            throw Conflict($"the UID in the precondition ({binding.Uid}) does not match the UID in record"
                + $" ({metadata.Text("uid")})."
                + " The object might have been deleted and then recreated");
        }

        if (metadata["deletionTimestamp"] is not null)
        {
            throw Conflict($"pod {binding.Name} is being deleted, cannot be assigned to a host");
        }

        if (pod["spec"] is not JsonObject spec) throw ApiErrors.Internal($"pod {binding.Name} has no spec");
        if (spec.Text("nodeName") is { Length: > 0 } node)
        {
            throw Conflict($"pod {binding.Name} is already assigned to node \"{node}\"");
        }

        var nodeName = request.Object.Text("target", "name");
        spec["nodeName"] = nodeName;
        AssignPorts(pod, request.Object.Text("metadata", "annotations", DynamicPorts.NumbersAnnotation));
        foreach (var (name, value) in request.Object.Object("metadata", "annotations") ?? [])
        {
            if (name is DynamicPorts.Annotation or DynamicPorts.NumbersAnnotation) continue;
            metadata.ObjectOrNew("annotations")[name] = value?.DeepClone();
        }

        pod.SetCondition(new JsonObject
        {
            ["type"] = "PodScheduled",
            ["status"] = "True",
            ["lastProbeTime"] = null,
            ["lastTransitionTime"] = Timestamps.Format(Context.Now),
        });
        pod["status"]!["conditions"]!.AsArray().RemoveAll(known => known.Text("type") == WaitCauses.Condition);
        foreach (var claim in ClaimPlacement.Assign(request.View, pod, nodeName)) request.Include(claim);
        if (spec.Text("schedulerName") is not ("" or "default-scheduler")) request.ForeignPod = pod;
        Admission.Commit(request);
        return Transaction.PutIf(record.Key, record.Modified, WriteSteps.Encode(pod, Pod.Resource));
    }

    private void AssignPorts(JsonObject pod, string numbers)
    {
        var count = DynamicPorts.UnassignedCount(pod);
        if (count == 0) return;
        var ports = numbers.Split(',').Select(number => int.TryParse(number, out var port) ? port : 0)
            .Where(DynamicPorts.Contains).Distinct().ToList();
        if (ports.Count != count)
        {
            throw ApiErrors.BadRequest($"pod {binding.Name} requests {count} ports with {DynamicPorts.Annotation}, and "
                + $"the binding assigns {ports.Count}; let the default scheduler bind it");
        }

        DynamicPorts.Assign(pod, ports);
    }

    /// <summary>
    /// The fast path: inserts the node name and the condition into the stored bytes without parsing them.
    /// </summary>
    /// <returns>Null if the pod needs the general path or the binding might be rejected.</returns>
    private byte[]? Splice(ReadOnlySpan<byte> pod)
    {
        var isPlain = binding is { Annotations: null, NodeName.Length: > 0 }
            && !binding.NodeName.AsSpan().ContainsAnyExcept(NameCharacters)
            && pod.Length + binding.NodeName.Length < WriteSteps.SplicedSizeMax
            && pod.IndexOf("nodeName\":"u8) < 0 && pod.IndexOf("conditions"u8) < 0
            && pod.IndexOf("deletionTimestamp"u8) < 0 && pod.IndexOf("persistentVolumeClaim"u8) < 0
            && pod.IndexOf("volumeClaimTemplate"u8) < 0 && pod.IndexOf("/host-ports"u8) < 0;
        if (!isPlain || MetadataReader.Uid(pod) != binding.Uid) return null;
        var spec = JsonSearch.Find(pod, "spec"u8);
        var status = JsonSearch.FindBehind(pod, spec, "status"u8);
        if (!spec.StartsWith("{\""u8) || !status.StartsWith("{\""u8)) return null;

        // Admission checks another scheduler's pod against its queue's limit.
        var scheduler = JsonSearch.Find(spec, "schedulerName"u8);
        if (!scheduler.IsEmpty && !scheduler.SequenceEqual("\"default-scheduler\""u8)) return null;
        var inSpec = JsonSearch.EndOf(pod, spec) - 1;
        var inStatus = JsonSearch.EndOf(pod, status) - 1;
        if (inStatus < inSpec) return null;
        var node = $",\"nodeName\":\"{binding.NodeName}\"";
        var condition = ""","conditions":[{"type":"PodScheduled","status":"True","lastProbeTime":null,"""
            + $"\"lastTransitionTime\":\"{Timestamps.Format(Context.Now)}\"}}]";
        // Both strings are ASCII.
        var bound = new byte[pod.Length + node.Length + condition.Length];
        pod[..inSpec].CopyTo(bound);
        Encoding.ASCII.GetBytes(node, bound.AsSpan(inSpec));
        pod[inSpec..inStatus].CopyTo(bound.AsSpan(inSpec + node.Length));
        Encoding.ASCII.GetBytes(condition, bound.AsSpan(inStatus + node.Length));
        pod[inStatus..].CopyTo(bound.AsSpan(inStatus + node.Length + condition.Length));
        return bound;
    }

    private ApiException Conflict(string detail) => ApiErrors.Conflict(Pod.Resource, binding.Name, detail);
}
