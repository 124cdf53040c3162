using System.Text.Json.Nodes;
using ControlPlane.Api.Control;
using ControlPlane.Api.Kinds.Deployments;
using ControlPlane.Api.Kinds.ReplicaSets;

namespace ControlPlane.Controllers.Deployments;

/// <summary>A Deployment's ReplicaSet with the changes planned in this sync, which are written as one patch.</summary>
internal sealed class PlannedReplicaSet(ReplicaSet set)
{
    private readonly Dictionary<string, string> _annotations = [];
    private int? _minReadySeconds;

    public ReplicaSet Set => set;

    public string Name => set.Metadata.Name;

    /// <summary>The desired replica count, including planned changes.</summary>
    public int Replicas { get; private set; } = set.Replicas;

    public bool IsScaled => Replicas != set.Replicas;

    public void Scale(int replicas) => Replicas = replicas;

    public void Annotate(string name, string value)
    {
        if (set.Metadata.Annotations?.GetValueOrDefault(name) != value) _annotations[name] = value;
        else _annotations.Remove(name);
    }

    public void SetMinReady(int? seconds)
    {
        if ((set.Spec.MinReadySeconds ?? 0) != (seconds ?? 0)) _minReadySeconds = seconds ?? 0;
    }

    /// <summary>Adds the patch and the scaling event to the plan. Does nothing if there are no changes.</summary>
    public void WriteTo(Plan plan, Deployment deployment)
    {
        var spec = new JsonObject();
        if (IsScaled) spec["replicas"] = Replicas;
        if (_minReadySeconds is { } seconds) spec["minReadySeconds"] = seconds;
        if (spec.Count == 0 && _annotations.Count == 0) return;
        var patch = new JsonObject();
        if (_annotations.Count > 0)
        {
            var annotations = new JsonObject();
            foreach (var (name, value) in _annotations) annotations[name] = value;
            patch["metadata"] = new JsonObject { ["annotations"] = annotations };
        }

        if (spec.Count > 0) patch["spec"] = spec;
        plan.Patch(set, patch);
        if (!IsScaled) return;
        var direction = Replicas > set.Replicas ? "up" : "down";
        plan.Event(deployment, "Normal", "ScalingReplicaSet",
            $"Scaled {direction} replica set {Name} from {set.Replicas} to {Replicas}");
    }
}
