using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.PodDisruptionBudgets;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.ApiServer.Admission;
using ControlPlane.ApiServer.Storage;
using ControlPlane.Store;
using ControlPlane.Store.Commands;
using ControlPlane.Store.States;

namespace ControlPlane.ApiServer.Writes;

/// <summary>
/// Deletes a pod unless that violates its disruption budget or it is a workload's only replica. The pod and the budget
/// change in one revision, so concurrent evictions cannot both use the last allowed disruption.
/// </summary>
internal sealed class Eviction(AdmissionChain admission, ResourceKey key, DeleteRequest options)
    : Deletion(admission, key, options)
{
    // Bounds the size of status.disruptedPods. Further evictions wait for the disruption controller.
    private const int DisruptedPodsMax = 2000;

    private Replacement? _budget;
    private AdmissionRequest? _deletion;

    /// <summary>Whether the eviction was recorded but postponed until a replacement is running.</summary>
    public bool IsPostponed { get; private set; }

    // kubectl drain retries after 429 but gives up after 409.
    public override ApiException ConflictError() => ApiErrors.TooManyRequests(
        $"pod {Key.Name} was not evicted: its disruption budget is being modified concurrently; try again", 1);

    // As in Kubernetes, admission sees the creation of an Eviction and not the deletion of the pod.
    protected internal override AdmissionRequest Build(StoreView view)
    {
        _budget = null;
        IsPostponed = false;
        _deletion = base.Build(view);
        return new(new AdmissionTarget(Key.Resource, "eviction", AdmissionOperation.Create), Options.Caller, view,
            Warnings)
        {
            Namespace = Key.Namespace,
            PathName = Key.Name,
            Object = new()
            {
                ["kind"] = "Eviction",
                ["apiVersion"] = "policy/v1",
                ["metadata"] = new JsonObject { ["name"] = Key.Name, ["namespace"] = Key.Namespace },
            },
            DryRun = Options.DryRun,
        };
    }

    protected internal override Transaction? Commit(AdmissionRequest request)
    {
        var deletion = base.Commit(_deletion!);
        request.LockKey = _deletion!.LockKey;
        if (_budget is { } budget)
        {
            request.Include(budget);
            // Serialize evictions that share a budget, since they would conflict.
            request.LockKey ??= Key.Namespace;
        }

        return deletion is null ? null : _deletion.Complete(deletion);
    }

    protected override bool Admit(StoreView view, Record record, JsonObject pod)
    {
        // Evicting a terminated, pending or terminating pod takes nothing from a budget.
        if (pod.Metadata()["deletionTimestamp"] is not null) return true;
        var phase = pod.Object("status").Text("phase");
        if (phase is PodPhase.Succeeded or PodPhase.Failed) return true;
        var evicted = StoredObjects.ToObject(Pod.Resource, record).As<Pod>();
        var drain = new DrainWarnings(Context, view);
        if (phase is PodPhase.Pending or "")
        {
            Warnings.AddRange(drain.OfJob(evicted));
            MarkDisrupted(pod);
            return true;
        }

        if (drain.MustAwait(evicted)) throw ApiErrors.UnfinishedRun(Key.Namespace, Key.Name);
        Warnings.AddRange(drain.OfJob(evicted).Concat(drain.Of(evicted)));
        if (NeedsReplacementFirst(view, evicted))
        {
            IsPostponed = true;
            pod.SetCondition(new JsonObject
            {
                ["type"] = PostponedEviction.Condition,
                ["status"] = "True",
                ["lastTransitionTime"] = Timestamps.Format(Context.Now),
                ["reason"] = "ReplacementFirst",
                ["message"] = "Eviction API: a replacement starts before this pod is evicted",
            });
            return false;
        }

        if (BudgetOf(view, record) is var (found, budget) && !IsExempt(budget, pod)) Charge(found, budget, pod);

        MarkDisrupted(pod);
        return true;
    }

    private void MarkDisrupted(JsonObject pod) => pod.SetCondition(new JsonObject
    {
        ["type"] = "DisruptionTarget",
        ["status"] = "True",
        ["lastProbeTime"] = null,
        ["lastTransitionTime"] = Timestamps.Format(Context.Now),
        ["reason"] = PodEviction.Reason,
        ["message"] = "Eviction API: evicting",
    });

    // Returns whether a replacement must start first.
    private bool NeedsReplacementFirst(StoreView view, Pod pod)
    {
        var only = new OnlyReplica(Context, view);
        if (!only.Is(pod) || PostponedEviction.IsOverdue(pod, Context.Now)) return false;
        if (PostponedEviction.TimeLeft(pod, Context.Now) is null) return true;
        if (only.HasUnschedulableReplacement(pod)) return false;
        throw ApiErrors.OnlyReplica(pod.Metadata.Name);
    }

    private (Record Record, PodDisruptionBudget Budget)? BudgetOf(StoreView view, Record pod)
    {
        var labels = MetadataReader.Labels(pod.Value.Span);
        var covering = Context.Values.All<PodDisruptionBudget>(view, Key.Namespace)
            .Where(found => found.Object.Covers(labels)).Take(2).ToList();
        if (covering.Count > 1) throw ApiErrors.SeveralBudgets();
        return covering.Count == 0 ? null : covering[0];
    }

    // An unready pod serves no traffic. It can be evicted if the budget's policy allows it or enough other pods are
    // healthy.
    private static bool IsExempt(PodDisruptionBudget budget, JsonObject pod)
    {
        var conditions = pod.Object("status")?["conditions"] as JsonArray ?? [];
        var isReady = conditions.OfType<JsonObject>()
            .Any(condition => condition.Text("type") == "Ready" && condition.Text("status") == "True");
        if (isReady) return false;
        if (budget.Spec.UnhealthyPodEvictionPolicy == "AlwaysAllow") return true;
        return budget.Status.DesiredHealthy > 0 && budget.Status.CurrentHealthy >= budget.Status.DesiredHealthy;
    }

    private void Charge(Record record, PodDisruptionBudget budget, JsonObject pod)
    {
        var name = budget.Metadata.Name;
        var status = budget.Status;
        if (status.ObservedGeneration < budget.Metadata.Generation || status.DisruptedPods?.Count >= DisruptedPodsMax)
        {
            throw ApiErrors.DisruptionBudget($"The disruption budget {name} is still being processed by the server.");
        }

        if (status.DisruptionsAllowed <= 0)
        {
            throw ApiErrors.DisruptionBudget(
                $"The disruption budget {name} needs {status.DesiredHealthy} healthy pods and has"
                    + $" {status.CurrentHealthy} currently");
        }

        var now = Timestamps.Format(Context.Now);
        var document = StoredObjects.ToDocument(record);
        var left = document.Object("status")!;
        left["disruptionsAllowed"] = status.DisruptionsAllowed - 1;
        if (left["disruptedPods"] is not JsonObject disrupted) left["disruptedPods"] = disrupted = [];

        // Always later than the pod's creation, even with clock skew, so that the controller can distinguish it from a
        // newer pod with the same name.
        _ = Timestamps.TryParse(pod.Metadata().Text("creationTimestamp"), out var created);
        disrupted[Key.Name] = created.AddSeconds(1) > Context.Now ? Timestamps.Format(created.AddSeconds(1)) : now;
        if (status.DisruptionsAllowed == 1)
        {
            document.SetCondition(new JsonObject
            {
                ["type"] = "DisruptionAllowed",
                ["status"] = "False",
                ["observedGeneration"] = status.ObservedGeneration,
                ["lastTransitionTime"] = now,
                ["reason"] = "InsufficientPods",
                ["message"] = "",
            });
        }

        _budget = new Replacement(record, WriteSteps.Encode(document, PodDisruptionBudget.Resource));
    }
}
