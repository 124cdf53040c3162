using System.Globalization;
using System.Text;
using System.Text.Json.Nodes;
using ControlPlane.Api.Control;
using ControlPlane.Api.Kinds;
using ControlPlane.Api.Kinds.CronJobs;
using ControlPlane.Api.Kinds.DaemonSets;
using ControlPlane.Api.Kinds.Deployments;
using ControlPlane.Api.Kinds.Events;
using ControlPlane.Api.Kinds.HorizontalPodAutoscalers;
using ControlPlane.Api.Kinds.Jobs;
using ControlPlane.Api.Kinds.PersistentVolumeClaims;
using ControlPlane.Api.Kinds.PersistentVolumes;
using ControlPlane.Api.Kinds.PodDisruptionBudgets;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Kinds.ReplicaSets;
using ControlPlane.Api.Kinds.ReplicationControllers;
using ControlPlane.Api.Kinds.Services;
using ControlPlane.Api.Kinds.StatefulSets;
using ControlPlane.Client.Events;
using ControlPlane.Controllers.CronJobs;
using ControlPlane.Controllers.DaemonSets;
using ControlPlane.Controllers.Deployments;
using ControlPlane.Controllers.GarbageCollection;
using ControlPlane.Controllers.HorizontalPodAutoscalers;
using ControlPlane.Controllers.Jobs;
using ControlPlane.Controllers.PersistentVolumes;
using ControlPlane.Controllers.PodDisruptionBudgets;
using ControlPlane.Controllers.ReplicaSets;
using ControlPlane.Controllers.Runtime;
using ControlPlane.Controllers.Services;
using ControlPlane.Controllers.StatefulSets;
using ControlPlane.Harness;
using ControlPlane.Tests.InMemory;
using Microsoft.Extensions.Time.Testing;

namespace ControlPlane.Tests.Controllers;

/// <summary>
/// Runs reconciler scenarios. After each command, the reconcilers are called on one thread until they converge, and
/// each object change is printed as one line. Times are seconds since the start. UIDs and names are deterministic.
/// </summary>
internal sealed class ControllerStage : IScenarioTarget
{
    private const string Namespace = "ns";

    private readonly FakeTimeProvider _time = new(new DateTimeOffset(2026, 1, 1, 0, 0, 0, TimeSpan.Zero));
    private DateTimeOffset _start;
    private readonly TestApi _api;
    private readonly StringBuilder _seen = new();
    private readonly Dictionary<string, EventRecorder> _recorders = [];
    private readonly Dictionary<string, string> _addresses = [];
    private readonly Dictionary<string, ScaleHistory> _histories = [];

    // The UIDs of pods whose agents confirm a deletion immediately.
    private readonly HashSet<string> _confirmed = [];
    private int _changeCount;

    /// <param name="apiTime">A running clock, without which the API never flushes Lease renewals.</param>
    public ControllerStage(TimeProvider? apiTime = null)
    {
        _api = new(apiTime ?? _time);
        _start = _time.GetUtcNow();
    }

    public TestApi Api => _api;

    /// <summary>Returns the output since the last call.</summary>
    public string DrainOutput()
    {
        var output = _seen.ToString();
        _seen.Clear();
        return output;
    }

    /// <summary>Runs one command and reconciles until convergence.</summary>
    /// <remarks>
    /// Commands: <c>create RESOURCE JSON</c>, <c>patch RESOURCE NAME JSON</c>, <c>delete RESOURCE NAME
    /// [PROPAGATION]</c>, <c>wait SECONDS</c>, <c>start TIME</c> (sets the clock, and must come first), <c>pass
    /// MINUTES</c> (one minute at a time), <c>run PODS</c> (those not yet running), <c>succeed PODS</c>, <c>fail PODS
    /// EXITCODE</c>, <c>gone PODS</c> (the agent confirms a deletion, now or as soon as it is requested),
    /// <c>collect</c> (runs the garbage collector on every object), <c>measure MILLICORES</c> (sets the usage of every
    /// running pod and syncs every autoscaler, or with any other string, fails the metrics with that reason), <c>quota
    /// COUNT</c> (rejects pods beyond it). A pod's NAME is one of PODS. PODS is <c>all</c> unfinished pods, <c>one</c>
    /// of them, <c>index=N</c> or a pod name.
    /// </remarks>
    public void Run(string line)
    {
        var words = line.Split(' ', 4);
        switch (words[0])
        {
            case "create":
                var document = Parse(line[(words[0].Length + words[1].Length + 2)..]);
                _api.Create(Resource(words[1]), document);
                break;
            case "patch":
                _api.Patch(Key(words[1], words[2]), Parse(words[3]));
                break;
            case "delete":
                _api.Delete(Key(words[1], words[2]), new(words.Length > 3 ? Enum.Parse<DeletePropagation>(words[3]) : null));
                break;
            case "wait":
                _time.Advance(TimeSpan.FromSeconds(double.Parse(words[1], CultureInfo.InvariantCulture)));
                break;
            case "start":
                _start = DateTimeOffset.Parse(words[1], CultureInfo.InvariantCulture);
                _time.AdjustTime(_start);
                break;
            case "pass":
                for (var left = int.Parse(words[1], CultureInfo.InvariantCulture); left > 0; left--)
                {
                    _time.Advance(TimeSpan.FromMinutes(1));
                    Converge();
                }

                break;
            case "run":
                foreach (var pod in Pods(words[1])) SetStatus(pod, Running(pod));
                break;
            case "succeed":
                foreach (var pod in Pods(words[1])) SetStatus(pod, Ended("Succeeded", 0));
                break;
            case "fail":
                foreach (var pod in Pods(words[1])) SetStatus(pod, Ended("Failed", int.Parse(words[2], CultureInfo.InvariantCulture)));
                break;
            case "gone":
                foreach (var pod in Pods(words[1])) _confirmed.Add(pod.Metadata.Uid);
                break;
            case "collect":
                Collect();
                break;
            case "measure":
                Autoscale(line[(words[0].Length + 1)..]);
                break;
            case "quota":
                var countMax = int.Parse(words[1], CultureInfo.InvariantCulture);
                _api.Reject = (verb, key) =>
                    verb == "create" && key.Resource.Kind == Pod.Resource.Kind && _api.All<Pod>().Count >= countMax
                    ? ControlPlane.Api.Errors.ApiErrors.Forbidden(Pod.Resource, key.Name, "exceeded quota: pods")
                    : null;
                break;
            default:
                throw new FormatException($"unknown command: {line}");
        }

        WriteChanges();
        Converge();
    }

    private void Autoscale(string used)
    {
        var now = _time.GetUtcNow();
        var results = long.TryParse(used, out var millicores)
            ? PodMetricsSnapshot.From(
                _api.All<Pod>().Where(pod => pod.Status.Phase == "Running").Select(pod => new JsonObject
                {
                    ["metadata"] = new JsonObject { ["name"] = pod.Metadata.Name },
                    ["timestamp"] = Timestamps.Format(now),
                    ["window"] = "15s",
                    ["containers"] = new JsonArray(new JsonObject
                    {
                        ["name"] = "c",
                        ["usage"] = new JsonObject { ["cpu"] = $"{millicores}m" },
                    }),
                }))
            : PodMetricsSnapshot.None(used);
        foreach (var autoscaler in _api.All<HorizontalPodAutoscaler>())
        {
            if (!_histories.TryGetValue(autoscaler.Metadata.Uid, out var memory))
            {
                _histories[autoscaler.Metadata.Uid] = memory = new();
            }

            var world = new ApiWorld(_api, now);
            var target = ScaledObject.Find(world, autoscaler, out var problem);
            var round = new AutoscalerSync(autoscaler, world, new(target, problem, results, []), memory);
            Execute("horizontal-pod-autoscaler", round.ToPlan());
            if (round.Change is var (from, to, _)) memory.RecordChange(now, from, to);
        }
    }

    private void ConfirmDeletions()
    {
        foreach (var pod in _api.All<Pod>().Where(pod => pod.Metadata.IsBeingDeleted))
        {
            if (_confirmed.Remove(pod.Metadata.Uid)) _api.Delete(KeyOf(pod), new(GracePeriodSeconds: 0));
        }

        WriteChanges();
    }

    private void Collect()
    {
        for (var before = -1; before != _changeCount;)
        {
            before = _changeCount;
            foreach (var item in _api.All())
            {
                if (_api.Find(item.Key) is not { } current) continue;
                var lineage = Lineage.Read(current.Json.Span);
                var dependents = _api.All()
                    .Where(other => Lineage.Read(other.Json.Span).Owners.Any(owner => owner.Uid == current.Uid));
                Execute("generic-garbage-collector", GarbageDecision.For(
                    current, lineage, [.. lineage.Owners.Select(StateOf)], [.. dependents]));
            }
        }
    }

    private OwnerState StateOf(OwnerReference owner) =>
        _api.All().FirstOrDefault(item => item.Uid == owner.Uid) is not { } found ? OwnerState.Absent
        : Lineage.Read(found.Json.Span).WaitsForDependents ? OwnerState.Waiting
        : OwnerState.Present;

    private void Converge()
    {
        var isHeld = false;
        for (var round = 0; round < 100; round++)
        {
            var before = _changeCount;
            ConfirmDeletions();
            var wasRejected = false;
            foreach (var job in _api.All<Job>()) wasRejected |= Reconcile(
                new JobReconciler(), job, "job-controller", isHeld);
            foreach (var pod in _api.All<Pod>()) wasRejected |= Reconcile(
                new OrphanRelease(), pod, "job-controller", isHeld);
            foreach (var service in _api.All<Service>()) wasRejected |= Reconcile(
                new ServiceReconciler(), service, "endpointslice-controller", isHeld);
            foreach (var daemon in _api.All<DaemonSet>()) wasRejected |= Reconcile(
                new DaemonSetReconciler(), daemon, "daemonset-controller", isHeld);
            foreach (var deployment in _api.All<Deployment>()) wasRejected |= Reconcile(
                new DeploymentReconciler(), deployment, "deployment-controller", isHeld);
            foreach (var set in _api.All<ReplicaSet>()) wasRejected |= Reconcile(
                new ReplicaSetReconciler(), set, "replicaset-controller", isHeld);
            foreach (var one in _api.All<ReplicationController>())
            {
                wasRejected |= Reconcile(new ReplicationControllerReconciler(), one, "replication-controller", isHeld);
            }

            foreach (var set in _api.All<StatefulSet>())
            {
                wasRejected |= Reconcile(new StatefulSetReconciler(), set, "statefulset-controller", isHeld);
            }

            foreach (var claim in _api.All<PersistentVolumeClaim>())
            {
                wasRejected |= Reconcile(new ClaimBinder(), claim, "persistentvolume-binder", isHeld);
            }

            foreach (var volume in _api.All<PersistentVolume>())
            {
                wasRejected |= Reconcile(new VolumeReclaimer(), volume, "persistentvolume-reclaimer", isHeld);
            }

            foreach (var budget in _api.All<PodDisruptionBudget>()) wasRejected |= Reconcile(
                new DisruptionBudgetReconciler(), budget, "disruption-controller", isHeld);
            foreach (var cronJob in _api.All<CronJob>()) wasRejected |= Reconcile(
                new CronJobReconciler(), cronJob, "cronjob-controller", isHeld);
            if (_changeCount == before && !(wasRejected && !isHeld)) return;
            isHeld |= wasRejected;
        }

        throw new InvalidOperationException($"the reconcilers never rest:\n{_seen}");
    }

    private bool Reconcile<T>(IReconciler<T> reconciler, T resource, string component, bool isHeld) where T : class, IResource<T>
    {
        // Re-read, because an earlier reconciler in this round may have changed or deleted it.
        if (_api.Find<T>(resource.Metadata.Namespace, resource.Metadata.Name) is not { } current) return false;
        var world = isHeld ? new HeldWorld(new ApiWorld(_api, _time.GetUtcNow())) : (World)new ApiWorld(_api, _time.GetUtcNow());
        return Execute(component, reconciler.Reconcile(current, world)) is PlanOutcome.Rejected;
    }

    private PlanOutcome Execute(string component, Plan plan)
    {
        if (!_recorders.TryGetValue(component, out var recorder))
        {
            _recorders[component] = recorder = new(_api, _time, new LineLogger(line => _seen.AppendLine(line)));
        }

        var executor = new PlanExecutor(_api, recorder, component);
        var outcome = executor.ExecuteAsync(plan, CancellationToken.None).GetAwaiter().GetResult();
        WriteChanges();
        // A quota rejection is reported by an event. Any other rejection is a bug in the reconciler.
        if (outcome is PlanOutcome.Rejected { Status.Code: not 403 } rejected)
        {
            _seen.AppendLine($"! {rejected.Subject}: {rejected.Status.Message}");
        }

        recorder.WriteBatchAsync(CancellationToken.None).GetAwaiter().GetResult();
        WriteChanges();
        return outcome;
    }

    private IEnumerable<Pod> Pods(string which)
    {
        var open = _api.All<Pod>().Where(pod => !pod.IsFinished).OrderBy(pod => long.Parse(pod.Metadata.ResourceVersion!, CultureInfo.InvariantCulture)).ToList();
        return which switch
        {
            "all" => open,
            "one" => open.Take(1).ToList(),
            _ when which.StartsWith("index=", StringComparison.Ordinal) => open.Where(pod => JobMarkers.IndexOf(pod) == int.Parse(which["index=".Length..], CultureInfo.InvariantCulture)).ToList(),
            _ => [open.Single(pod => pod.Metadata.Name == which)],
        };
    }

    private JsonObject Running(Pod pod)
    {
        if (!_addresses.TryGetValue(pod.Metadata.Uid, out var address)) _addresses[pod.Metadata.Uid] = address = $"10.1.0.{_addresses.Count + 1}";
        return new()
        {
            ["phase"] = "Running",
            ["startTime"] = Timestamps.Format(_time.GetUtcNow()),
            ["podIP"] = address,
            ["conditions"] = new JsonArray(new JsonObject
            {
                ["type"] = "Ready",
                ["status"] = "True",
                ["lastTransitionTime"] = Timestamps.Format(_time.GetUtcNow()),
            }),
        };
    }

    private JsonObject Ended(string phase, int exitCode) => new()
    {
        ["phase"] = phase,
        ["conditions"] = new JsonArray(new JsonObject { ["type"] = "Ready", ["status"] = "False" }),
        ["containerStatuses"] = new JsonArray(new JsonObject
        {
            ["name"] = "c",
            ["state"] = new JsonObject { ["terminated"] = new JsonObject { ["exitCode"] = exitCode, ["finishedAt"] = Timestamps.Format(_time.GetUtcNow()) } },
        }),
    };

    private void SetStatus(Pod pod, JsonObject status) => _api.Patch(KeyOf(pod), new() { ["status"] = status }, "status");

    private static ResourceKey KeyOf(Pod pod) => new(Pod.Resource, pod.Metadata.Namespace, pod.Metadata.Name);

    private static ResourceDescriptor Resource(string typed) =>
        KindTable.Served.TryFindByUserInput(typed, out var resource) ? resource : throw new FormatException($"unknown resource {typed}");

    private ResourceKey Key(string typed, string name)
    {
        if (typed == "pods") return KeyOf(Pods(name).First());
        var resource = Resource(typed);
        return new(resource, resource.IsNamespaced ? Namespace : null, name);
    }

    private static JsonObject Parse(string json) => (JsonObject)JsonNode.Parse(json)!;

    private void WriteChanges()
    {
        foreach (var change in _api.DrainChanges()) Write(change);
    }

    private void Write(WatchEvent change)
    {
        var item = change.Object!;
        // Events do not count as changes: a reconciler that only repeats an event has converged.
        if (item.Resource.Kind.Kind != "Event") _changeCount++;
        var sign = change.Type switch { WatchEventType.Added => '+', WatchEventType.Deleted => '-', _ => '~' };
        var text = change.Type == WatchEventType.Deleted && item.Resource.Kind.Kind != "Event" ? "" : item.Resource.Kind.Kind switch
        {
            "Pod" => OfPod(item),
            "Event" => OfEvent(item.As<Event>()),
            "EndpointSlice" => OfSlice(item.As<EndpointSlice>()),
            "Endpoints" => OfEndpoints(item.As<Endpoints>()),
            _ => OfOther(item),
        };
        var name = item.Resource.Kind.Kind == "Event" ? "event" : $"{item.Resource.Kind.Kind}/{item.Name}";
        _seen.Append(CultureInfo.InvariantCulture, $"{sign} {name}{(text.Length == 0 ? "" : " ")}{text}").Append('\n');
    }

    private static string OfPod(ResourceObject item)
    {
        var pod = item.As<Pod>();
        var facts = new List<string> { pod.Status.Phase ?? "Pending" };
        if (pod.Metadata.IsBeingDeleted) facts.Add("deleting");
        if (pod.Metadata.ControllerRef?.Kind == "StatefulSet") facts.Add($"of {PodIdentity.RevisionOf(pod)}");
        else if (pod.Metadata.ControllerRef?.Kind is not ("ReplicaSet" or "ReplicationController")) facts.Add(JobPods.IsTracked(pod) ? "tracked" : "released");
        foreach (var (name, value) in pod.Metadata.Annotations?.OrderBy(pair => pair.Key, StringComparer.Ordinal) ?? Enumerable.Empty<KeyValuePair<string, string>>()) facts.Add($"{name.Split('/')[^1]}={value}");
        if (pod.Metadata.ControllerRef is null) facts.Add("without owner");
        return string.Join(' ', facts);
    }

    private static string OfSlice(EndpointSlice slice) => string.Join(' ', slice.Endpoints
        .Select(endpoint => $"{endpoint.Addresses[0]}{(endpoint.Zone is { } zone ? $"@{zone}" : "")}({StateOf(endpoint.Conditions!)})")
        .Prepend($"[{string.Join(',', slice.Ports.Select(port => $"{port.Name}:{port.Port}/{port.Protocol}"))}]"));

    private static string StateOf(EndpointConditions conditions)
    {
        var state = new List<string>();
        if (conditions.Ready == true) state.Add("ready");
        if (conditions.Serving == true) state.Add("serving");
        if (conditions.Terminating == true) state.Add("terminating");
        return string.Join(',', state);
    }

    private static string OfEndpoints(Endpoints endpoints) => string.Join("; ", endpoints.Subsets.Select(subset =>
        $"{string.Join(' ', subset.Addresses.Select(address => address.Ip))}"
        + $"{(subset.NotReadyAddresses.IsEmpty ? "" : $" not ready: {string.Join(' ', subset.NotReadyAddresses.Select(address => address.Ip))}")}"
        + $" [{string.Join(',', subset.Ports.Select(port => $"{port.Name}:{port.Port}/{port.Protocol}"))}]"));

    private static string OfEvent(Event item) => $"{item.Type} {item.Reason} {item.InvolvedObject.Kind}/{item.InvolvedObject.Name} x{item.Count}: {item.Message}";

    private string OfOther(ResourceObject item)
    {
        var document = item.ToDocument();
        var facts = new List<string>();
        if (document["metadata"]!["deletionTimestamp"] is not null) facts.Add("deleting");
        if (item.Resource.HasSubresource("scale")) facts.Add($"wants={document["spec"]!["replicas"]}");
        if (document["spec"]?["volumeName"] is { } volume) facts.Add($"volume={volume}");
        if (document["spec"]?["claimRef"] is { } claim) facts.Add($"claim={claim["name"]}");
        if (item.Resource.Plural == "persistentvolumeclaims")
        {
            facts.AddRange(document.Items("metadata", "ownerReferences")
                .Select(owner => $"goes with {owner["kind"]}/{owner["name"]}"));
        }

        if (document["revision"] is { } revision) facts.Add($"revision={revision}");
        foreach (var (name, value) in document["metadata"]!["annotations"] as JsonObject ?? [])
        {
            if (!name.StartsWith("deprecated.", StringComparison.Ordinal)) facts.Add($"{name.Split('/')[^1]}={Text(value)}");
        }

        foreach (var (name, value) in document["status"] as JsonObject ?? [])
        {
            // These fields are irrelevant to controllers.
            if (name is "nodeInfo" or "daemonEndpoints" or "lastPhaseTransitionTime") continue;
            facts.Add($"{name}={Text(value)}");
        }

        return string.Join(' ', facts);
    }

    private string Text(JsonNode? value) => value switch
    {
        JsonArray { Count: > 0 } conditions when conditions[0] is JsonObject first && first.ContainsKey("status") =>
            $"[{string.Join(", ", conditions.Select(condition => $"{condition!["type"]}={condition["status"]} {condition["reason"]}: {condition["message"]}"))}]",
        JsonArray { Count: > 0 } references when references[0] is JsonObject first && first.ContainsKey("name") =>
            $"[{string.Join(", ", references.Select(reference => reference!["name"]))}]",
        JsonArray list => $"[{string.Join(",", list.Select(Text))}]",
        JsonObject fields => $"{{{string.Join(",", fields.Select(field => $"{field.Key}={Text(field.Value)}"))}}}",
        JsonValue text when text.TryGetValue<string>(out var written) && Timestamps.TryParse(written, out var time) && written.EndsWith('Z') =>
            string.Create(CultureInfo.InvariantCulture, $"{(time - _start).TotalSeconds}s"),
        null => "",
        _ => value.ToString(),
    };

    /// <summary>A world in which creates are on hold after a rejection.</summary>
    private sealed class HeldWorld(World world) : World
    {
        public override DateTimeOffset Now => world.Now;

        public override string? CreateError => "exceeded quota: pods";

        public override T? Get<T>(string? @namespace, string name) where T : class => world.Get<T>(@namespace, name);

        public override IEnumerable<T> All<T>(string? @namespace = null) => world.All<T>(@namespace);

        public override IEnumerable<T> OwnedBy<T>(IResource owner) => world.OwnedBy<T>(owner);

        public override IEnumerable<Pod> PodsOnNode(string nodeName) => world.PodsOnNode(nodeName);
    }
}
