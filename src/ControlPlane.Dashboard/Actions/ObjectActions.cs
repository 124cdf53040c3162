using System.Collections.Frozen;
using System.Collections.Immutable;
using System.Globalization;
using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.ConfigMaps;
using ControlPlane.Api.Kinds.CronJobs;
using ControlPlane.Api.Kinds.DaemonSets;
using ControlPlane.Api.Kinds.Deployments;
using ControlPlane.Api.Kinds.Jobs;
using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Api.Kinds.ReplicaSets;
using ControlPlane.Api.Kinds.StatefulSets;
using ControlPlane.Api.Kinds.Workflows;
using ControlPlane.Api.Patches;
using ControlPlane.Client.Yaml;
using ControlPlane.Dashboard.Cluster;
using ControlPlane.Health.Objects;

namespace ControlPlane.Dashboard.Actions;

/// <summary>Builds the actions that are available for an object.</summary>
internal static class ObjectActions
{
    private const string Revision = "deployment.kubernetes.io/revision";
    private const string RollbackOnFailure = "controlplane.dev/rollback-on-failure";
    private const string RolloutCompleted = "controlplane.dev/rollout-completed";

    // Labels that identify one Job. A copy gets its own.
    private static readonly string[] LabelsOfOneJob =
        ["batch.kubernetes.io/controller-uid", "batch.kubernetes.io/job-name", "controller-uid", "job-name"];

    private static readonly FrozenDictionary<ResourceDescriptor, Func<Target, IEnumerable<ObjectAction?>>> OfKind =
        new Dictionary<ResourceDescriptor, Func<Target, IEnumerable<ObjectAction?>>>
        {
            [Deployment.Resource] = it => [Undo(it), Restart(it), Scale(it), PauseRollout(it)],
            [StatefulSet.Resource] = it => [Restart(it), Scale(it)],
            [ReplicaSet.Resource] = it => [it.Item.As<ReplicaSet>().Metadata.ControllerRef is null ? Scale(it) : null],
            [DaemonSet.Resource] = it => [Restart(it)],
            [CronJob.Resource] = it => [RunNow(it), Suspend(it)],
            [Job.Resource] = it => [it.Item.As<Job>().IsFinished ? RunAgain(it) : Suspend(it)],
            [Node.Resource] = it => [Cordon(it), Drain(it)],
            [Workflow.Resource] = it => [RunWorkflow(it), Suspend(it)],
            [WorkflowRun.Resource] = it => [StopOrRetry(it)],
        }.ToFrozenDictionary();

    /// <summary>The kinds that have actions other than delete.</summary>
    public static IEnumerable<ResourceDescriptor> Kinds => OfKind.Keys;

    /// <param name="item">The object's current state.</param>
    /// <param name="cluster">Used to find earlier revisions.</param>
    /// <param name="number">The number that the user entered, or null.</param>
    public static ImmutableArray<ObjectAction> Of(
        ResourceObject item, ClusterSnapshot cluster, DateTimeOffset now, int? number = null)
    {
        var target = new Target(item, cluster, now, number);
        var own = OfKind.TryGetValue(item.Resource, out var actions) ? actions(target).OfType<ObjectAction>() : [];
        return [.. own, .. RollBack(target), Delete(target)];
    }

    public static string EditCommand(ResourceKey key) =>
        $"kubectl{(key.Namespace is { } place ? $" -n {place}" : "")} edit {key.Resource.QualifiedName} {key.Name}";

    private static ObjectAction Delete(Target target) =>
        new("delete", "Delete", target.Command("delete"), new DeleteChange(target.Item.Key, target.Item.Uid))
        {
            Effect = DeletionEffect.Of(target.Item, target.Cluster),
        };

    private static IEnumerable<ObjectAction> RollBack(Target target)
    {
        var labels = target.Document.Object("metadata", "labels");
        if (target.Item.Resource != ConfigMap.Resource || labels.TextOrNull(AppKey.Label) is not { } name
            || !int.TryParse(labels.Text(AppKey.ReleaseLabel), CultureInfo.InvariantCulture, out var number)) return [];
        var app = new AppKey(target.Item.Namespace!, name);
        var command = $"controlplane app rollback -n {app.Namespace} -a {name} v{number}";
        var permission = new ViewerPermission("update", Deployment.Resource, app.Namespace);
        var change = new AppChange(permission, (apps, stop) => apps.RollBackAsync(app, number, stop));
        var effect = $"Makes a release with the image and the processes of v{number}. The current config stays if "
            + $"that image is another one, and otherwise returns to that of v{number}. Data is not rolled back.";
        return [new("rollback", $"Roll back to v{number}", command, change) { Effect = effect }];
    }

    private static ObjectAction Restart(Target target) => new("restart", "Restart", target.Command("rollout restart"),
        target.Spec("template", new JsonObject
        {
            ["metadata"] = new JsonObject
            {
                ["annotations"] = new JsonObject
                {
                    ["kubectl.kubernetes.io/restartedAt"] = Timestamps.Format(target.Now),
                },
            },
        }))
    {
        Effect = "Replaces every pod, by the workload's update strategy.",
        Obstacle = PauseOf(target),
    };

    private static string? PauseOf(Target target) =>
        target.Document.Flag("spec", "paused") == true ? "the rollout is paused; resume it first" : null;

    private static ObjectAction Scale(Target target)
    {
        var replicas = (int)(target.Document.Number("spec", "replicas") ?? 1);
        var wanted = target.Number ?? replicas;
        return new("scale", "Scale", $"{target.Command("scale")} --replicas={wanted}", target.Spec("replicas", wanted))
        {
            Effect = $"Sets the number of replicas, which is {replicas} now.",
            Number = replicas,
        };
    }

    // Picks the newest revision before the current one, like "kubectl rollout undo". With automatic rollback,
    // revisions that completed a rollout are marked, and the others are skipped because they may be the broken ones.
    private static ObjectAction? Undo(Target target)
    {
        var now = RevisionOf(target.Document);
        var hasMarks = target.Document.Text("metadata", "annotations", RollbackOnFailure) == "true";
        var last = target.Cluster.WorkloadOf(target.Item.Key)?.Parts.Where(part => part.View is ReplicaSet)
            .Select(part => part.Object.ToDocument()).Where(part => RevisionOf(part) is > 0 and var it && it < now)
            .Where(part => !hasMarks || part.Text("metadata", "annotations", RolloutCompleted) == "true")
            .MaxBy(RevisionOf);
        if (last?.Object("spec", "template")?.DeepClone() is not JsonObject template) return null;
        template.Object("metadata", "labels")?.Remove("pod-template-hash");
        var command = $"{target.Command("rollout undo")} --to-revision={RevisionOf(last)}";
        var changes = LineDiff.Between(
            YamlDocuments.Write(target.Document.Object("spec", "template")), YamlDocuments.Write(template));
        return new("undo", $"Roll back to revision {RevisionOf(last)}", command,
            new PatchChange(target.Item.Key, PatchKind.Json, new JsonArray(
                new JsonObject { ["op"] = "replace", ["path"] = "/spec/template", ["value"] = template })))
        {
            Effect = $"Replaces every pod, with this change of their template:\n{changes}",
            Obstacle = PauseOf(target),
            IsRemedy = true,
        };
    }

    private static long RevisionOf(JsonObject document) => long.TryParse(
        document.Text("metadata", "annotations", Revision), CultureInfo.InvariantCulture, out var number) ? number : 0;

    private static ObjectAction PauseRollout(Target target)
    {
        var isPaused = target.Document.Flag("spec", "paused") == true;
        var verb = isPaused ? "resume" : "pause";
        return new(verb, isPaused ? "Resume" : "Pause", target.Command($"rollout {verb}"),
            target.Spec("paused", !isPaused))
        {
            Effect = isPaused ? "Rolls out the changes that were made during the pause."
                : "Changes of the template replace no pods until you resume.",
        };
    }

    private static ObjectAction Suspend(Target target)
    {
        var isSuspended = target.Document.Flag("spec", "suspend") == true;
        var patch = target.Spec("suspend", !isSuspended);
        var type = target.Item.Resource == Workflow.Resource ? " --type merge" : "";
        return new(isSuspended ? "resume" : "pause", isSuspended ? "Resume" : "Suspend",
            $"{target.Command("patch")} -p '{patch.Patch.ToJsonString()}'{type}", patch)
        {
            Effect = (isSuspended, IsJob: target.Item.Resource == Job.Resource) switch
            {
                (true, true) => "Starts the Job's pods.",
                (false, true) => "Deletes the Job's running pods. They start from the beginning when you resume.",
                (true, false) => "Starts runs on schedule again. A run that was missed may start at once.",
                (false, false) => "Starts no runs on schedule until you resume. Active runs continue.",
            },
        };
    }

    private static ObjectAction RunNow(Target target)
    {
        var template = target.Document.Object("spec", "jobTemplate");
        var annotations = template.Object("metadata", "annotations")?.DeepClone().AsObject() ?? [];
        annotations["cronjob.kubernetes.io/instantiate"] = "manual";
        var name = target.Item.Name;
        return new("run", "Run now", $"{target.Kubectl} create job {name}-$(date +%s) --from=cronjob/{name}",
            target.NewJob(template.Object("metadata", "labels"), annotations, template.Object("spec"), new JsonObject
            {
                ["apiVersion"] = "batch/v1",
                ["kind"] = "CronJob",
                ["name"] = name,
                ["uid"] = target.Item.Uid,
                ["controller"] = true,
            }))
        {
            Effect = "Creates a Job from the template. It also runs beside an active one.",
            Source = template,
            IsRemedy = true,
        };
    }

    private static ObjectAction RunWorkflow(Target target)
    {
        var place = target.Item.Namespace!;
        var run = target.Item.As<Workflow>().ToRunDocument(name: null, scheduledTime: null);
        var command = $"controlplane workflow run -n {place} {target.Item.Name}";
        return new("run", "Run now", command, new CreateChange(WorkflowRun.Resource, place, run))
        {
            Effect = "Starts a run, with the default parameters.",
            Source = target.Document["spec"],
        };
    }

    // Runs a copy, so that the finished Job keeps its pods and logs.
    private static ObjectAction RunAgain(Target target)
    {
        var labels = target.Document.Object("metadata", "labels");
        var spec = target.Document.ObjectOrNew("spec");
        foreach (var label in LabelsOfOneJob)
        {
            labels?.Remove(label);
            spec.Object("template", "metadata", "labels")?.Remove(label);
        }

        if (spec.Flag("manualSelector") != true) spec.Remove("selector");
        var paths = string.Join(", ", LabelsOfOneJob.Select(label => $".\"{label}\""));
        var copy = "{apiVersion, kind, spec, metadata: (.metadata | {generateName: (.name + \"-\"), labels})}"
            + $" | (.metadata.labels, .spec.template.metadata.labels) |= del({paths})"
            + (spec.ContainsKey("selector") ? "" : " | del(.spec.selector)");
        return new("run", "Run again", $"{target.Kubectl} get job {target.Item.Name} -o json | jq '{copy}' "
            + $"| {target.Kubectl} create -f -", target.NewJob(labels, null, spec, null))
        {
            Effect = "Creates a copy of this Job. This one keeps its pods and logs.",
            IsRemedy = true,
        };
    }

    private static ObjectAction? StopOrRetry(Target target)
    {
        var arguments = $"-n {target.Item.Namespace} {target.Item.Name}";
        return target.Item.As<WorkflowRun>() switch
        {
            { IsFinished: false, IsStopped: false } run => new("stop", "Stop",
                $"controlplane workflow stop {arguments}", target.Spec("stoppedAttempt", run.Spec.Attempt))
            {
                Effect = $"Stops attempt {run.Spec.Attempt}, and its running steps.",
            },
            { IsFinished: true, Status.Phase: WorkflowPhase.Failed } run => new("retry", "Retry",
                $"controlplane workflow retry {arguments}", target.Spec("attempt", run.Spec.Attempt + 1))
            {
                Effect = $"Starts attempt {run.Spec.Attempt + 1}. Steps that have succeeded do not run again.",
            },
            _ => null,
        };
    }

    private static ObjectAction Cordon(Target target)
    {
        var isCordoned = target.Item.As<Node>().Spec.Unschedulable;
        var verb = isCordoned ? "uncordon" : "cordon";
        return new(verb, isCordoned ? "Uncordon" : "Cordon", $"kubectl {verb} {target.Item.Name}",
            target.Spec("unschedulable", isCordoned ? null : true))
        {
            Effect = isCordoned ? "The node gets new pods again." : "The node gets no new pods. Its pods keep running.",
        };
    }

    private static ObjectAction Drain(Target target) => new("drain", "Drain",
        $"kubectl drain {target.Item.Name} --ignore-daemonsets --delete-emptydir-data", new DrainChange(
            target.Item.Name))
    {
        Effect = "Cordons the node, and evicts its pods.",
    };

    /// <summary>The target of an action, and the state at the time of the click.</summary>
    private sealed record Target(ResourceObject Item, ClusterSnapshot Cluster, DateTimeOffset Now, int? Number)
    {
        // A Job's name is used as a label value, which has this maximum length.
        private const int NameCharsMax = 63;

        public JsonObject Document { get; } = Item.ToDocument();

        public string Kubectl => Item.Namespace is { } place ? $"kubectl -n {place}" : "kubectl";

        public string Command(string verb) => $"{Kubectl} {verb} {KindOf(Item.Resource)} {Item.Name}";

        public PatchChange Spec(string field, JsonNode? value) => new(
            Item.Key, PatchKind.Merge, new JsonObject { ["spec"] = new JsonObject { [field] = value } });

        public CreateChange NewJob(JsonObject? labels, JsonObject? annotations, JsonObject? spec, JsonObject? owner)
        {
            var suffix = $"-{Now.ToUnixTimeSeconds()}";
            return new(Job.Resource, Item.Namespace!, new JsonObject
            {
                ["apiVersion"] = "batch/v1",
                ["kind"] = "Job",
                ["metadata"] = new JsonObject
                {
                    ["name"] = Item.Name[..Math.Min(Item.Name.Length, NameCharsMax - suffix.Length)] + suffix,
                    ["labels"] = labels?.DeepClone(),
                    ["annotations"] = annotations?.DeepClone(),
                    ["ownerReferences"] = owner is null ? null : new JsonArray(owner),
                },
                ["spec"] = spec?.DeepClone(),
            });
        }

        private static string KindOf(ResourceDescriptor resource) =>
            resource.Custom is null ? resource.Kind.Kind.ToLowerInvariant() : resource.QualifiedName;
    }
}
