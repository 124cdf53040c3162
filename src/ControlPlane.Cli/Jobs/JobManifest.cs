using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.Jobs;
using ControlPlane.Api.Kinds.NetworkPolicies;
using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Api.Kinds.PodGroups;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Kinds.Services;
using ControlPlane.Apps.Versions;

namespace ControlPlane.Cli.Jobs;

/// <summary>Builds the objects of a job. Pure.</summary>
internal static class JobManifest
{
    public const string Container = "task";
    public const string OutputPath = "/output";

    private const string AttemptLabel = "batch.kubernetes.io/job-name";
    private const string HomePath = "/job-home";

    // PyTorch's default.
    private const string MasterPort = "29500";

    // A disruption is no failure. Such a policy also makes a replacement wait until its predecessor has stopped.
    private const string FailurePolicy =
        """{"rules": [{"action": "Ignore", "onPodConditions": [{"type": "DisruptionTarget", "status": "True"}]}]}""";

    private const string RankZeroPolicy = """{"rules": [{"succeededIndexes": "0"}]}""";

    public static JsonObject Of(JobRequest request, string name, JobImage image)
    {
        var indexes = request.Indexes;
        var keepSeconds = (long)request.Keep.TotalSeconds;
        var annotations = new JsonObject
        {
            [RuntimeLabels.Runtime] = "images",
            [JobMarkers.KeepSeconds] = $"{keepSeconds}",
            [JobMarkers.StopAll] = "true",
        };
        if (image.Directory is { } directory) annotations[JobMarkers.KeepDirectory] = directory;
        var spec = new JsonObject
        {
            ["completionMode"] = "Indexed",
            ["completions"] = indexes.Items.Last() + 1,
            ["parallelism"] = Math.Min(request.Parallel ?? indexes.Count, indexes.Count),
            ["backoffLimitPerIndex"] = 0,
            ["podFailurePolicy"] = JsonNode.Parse(FailurePolicy),
            ["ttlSecondsAfterFinished"] = keepSeconds,
            ["template"] = new JsonObject
            {
                ["metadata"] = new JsonObject { ["annotations"] = annotations },
                ["spec"] = PodSpecOf(request, image),
            },
        };
        AddSources(spec.ObjectOrNew("template"), request);
        if (request.LostAfter is { } lostAfter) SetLostAfter(spec.ObjectOrNew("template"), lostAfter);
        if (request.Nodes > 1) MakeGang(spec, name);
        if (request.EndsWithRankZero) spec["successPolicy"] = JsonNode.Parse(RankZeroPolicy);
        return NewJob(name, name, spec, indexes, image.Dependencies, image.Base);
    }

    /// <param name="stored">The document of the job's latest attempt.</param>
    /// <param name="holders">The nodes that have, or may have, the last files of these tasks.</param>
    public static JsonObject RetryOf(
        SubmittedJob job, JsonObject stored, IndexSet indexes, RetryLimits limits, IEnumerable<string> holders)
    {
        var number = SubmittedJob.RetryOf(job.Latest) + 1;
        var attempt = $"{job.Name}-retry-{number}";
        var spec = stored["spec"]!.DeepClone().AsObject();
        foreach (var field in (string[])["selector", "activeDeadlineSeconds", "suspend"]) spec.Remove(field);

        // The server derives these from the Job.
        var labels = spec.ObjectOrNew("template").Metadata().ObjectOrNew("labels");
        foreach (var label in (string[])["job-name", "controller-uid"])
        {
            labels.Remove(label);
            labels.Remove($"batch.kubernetes.io/{label}");
        }

        var pod = spec.ObjectOrNew("template").ObjectOrNew("spec");
        if (limits.Time is { } time) pod["activeDeadlineSeconds"] = (long)time.TotalSeconds;
        if (limits.Memory is { } memory) ContainerEdits.SetMemory(pod.Items("containers").First(), memory, memory);
        if (TaskSource.Resumes(job.Latest))
        {
            var annotations = spec.ObjectOrNew("template").Metadata().ObjectOrNew("annotations");
            var first = job.Attempts[0].Metadata;
            annotations[TaskSource.Resume] = $"{new TaskSource(first.Name, first.Uid)}";
            annotations.Remove(TaskSource.LastNodes);
            if (string.Join(',', holders.Distinct()) is [_, ..] nodes) annotations[TaskSource.LastNodes] = nodes;
        }

        if (job.IsGang) MakeGang(spec, attempt);
        var basis = stored.TextOrNull("metadata", "annotations", JobMarkers.Base);
        var dependencies = stored.TextOrNull("metadata", "annotations", JobMarkers.Dependencies);
        var retry = NewJob(job.Name, attempt, spec, indexes, dependencies, basis);
        retry.Metadata().ObjectOrNew("annotations")[JobMarkers.Retry] = $"{number}";
        return retry;
    }

    /// <summary>Returns the objects that must exist before a Job's pods do.</summary>
    public static List<(ResourceDescriptor Resource, JsonObject Document)> CompanionsOf(JsonObject job)
    {
        var attempt = job.Text("metadata", "name");
        var pod = job.At("spec", "template", "spec");
        var isGang = pod.At("schedulingGroup") is not null;
        List<(ResourceDescriptor, JsonObject)> companions = [];
        if (!isGang && pod.Items("containers").All(one => one.At("ports") is null)) return companions;

        // Rendezvous ports and notebooks often have no password.
        var peers = new JsonArray(new JsonObject { ["podSelector"] = SelectorOf(attempt) });
        Add(NetworkPolicyView.Resource, new JsonObject
        {
            ["podSelector"] = SelectorOf(attempt),
            ["ingress"] = new JsonArray(new JsonObject { ["from"] = peers }),
        });
        if (!isGang) return companions;
        Add(Service.Resource, new JsonObject
        {
            ["clusterIP"] = "None",
            ["publishNotReadyAddresses"] = true,
            ["selector"] = new JsonObject { [AttemptLabel] = attempt },
        });
        var gang = new JsonObject { ["minCount"] = job.Number("spec", "completions") };
        Add(PodGroup.Resource, new JsonObject
        {
            ["schedulingPolicy"] = new JsonObject { ["gang"] = gang },
            ["disruptionMode"] = new JsonObject { ["all"] = new JsonObject() },
        });
        return companions;

        void Add(ResourceDescriptor resource, JsonObject spec)
        {
            var name = job.Text("metadata", "labels", JobMarkers.NameLabel);
            companions.Add((resource, NewObject(resource, CompanionName(attempt), name, spec)));
        }
    }

    private static JsonObject NewJob(
        string name, string attempt, JsonObject spec, IndexSet indexes, string? dependencies, string? basis)
    {
        spec.ObjectOrNew("template").Metadata().ObjectOrNew("labels")[JobMarkers.NameLabel] = name;
        var job = NewObject(Job.Resource, attempt, name, spec);
        var annotations = job.Metadata().ObjectOrNew("annotations");
        var skipped = IndexSet.Below(spec["completions"]!.GetValue<int>()).Except(indexes);
        if (skipped.Count > 0) annotations[JobMarkers.SkippedIndexes] = $"{skipped}";
        if (dependencies is not null) annotations[JobMarkers.Dependencies] = dependencies;
        if (basis is not null) annotations[JobMarkers.Base] = basis;
        return job;
    }

    private static JsonObject NewObject(ResourceDescriptor resource, string name, string job, JsonObject spec) => new()
    {
        ["apiVersion"] = resource.Kind.ApiVersion,
        ["kind"] = resource.Kind.Kind,
        ["metadata"] = new JsonObject { ["name"] = name, ["labels"] = new JsonObject { [JobMarkers.NameLabel] = job } },
        ["spec"] = spec,
    };

    private static JsonObject PodSpecOf(JobRequest request, JobImage image)
    {
        var container = ContainerOf(request, image);
        var pod = new JsonObject
        {
            ["restartPolicy"] = "Never",
            ["automountServiceAccountToken"] = false,
            ["enableServiceLinks"] = false,

            // As PID 1, a process without a handler would ignore SIGTERM.
            ["shareProcessNamespace"] = true,
            ["containers"] = new JsonArray(container),
        };

        if (request.GpuModel is { } model)
        {
            pod["nodeSelector"] = new JsonObject { [GpuUse.ProductLabel] = GpuUse.ProductOf(model) };
        }

        // The Job's own deadline would also count the wait.
        if (request.Time is { } time) pod["activeDeadlineSeconds"] = (long)time.TotalSeconds;
        if (request.Grace is { } grace) pod["terminationGracePeriodSeconds"] = (long)grace.TotalSeconds;
        AppVersion.SetUser(pod, container, image.UserId);
        Mount(JobMarkers.OutputVolume, OutputPath, "emptyDir", []);
        if (image.NeedsOtherHome) Mount("home", HomePath, "emptyDir", []);
        Mount("shm", "/dev/shm", "emptyDir", new JsonObject { ["medium"] = "Memory" });
        foreach (var (index, volume) in request.Volumes.Index())
        {
            var claim = new JsonObject { ["claimName"] = volume.Claim, ["readOnly"] = volume.IsReadOnly };
            Mount($"volume-{index}", volume.Path, "persistentVolumeClaim", claim);
        }

        foreach (var (index, input) in request.Inputs.Index()) Mount($"input-{index}", input.Path, "emptyDir", []);
        return pod;

        void Mount(string name, string path, string type, JsonObject source)
        {
            ContainerEdits.SetItem(pod, "volumes", name, type, source);
            ContainerEdits.SetItem(container, "volumeMounts", name, "mountPath", path);
        }
    }

    private static void AddSources(JsonObject template, JobRequest request)
    {
        if (!request.Resumes && request.Inputs.Count == 0) return;
        var annotations = template.Metadata().ObjectOrNew("annotations");
        if (request.Resumes) annotations[TaskSource.Resume] = TaskSource.OwnJob;
        var inputs = request.Inputs.Select(
            (input, index) => KeyValuePair.Create($"input-{index}", new TaskSource(input.Job, Uid: "")));
        if (request.Inputs.Count > 0) annotations[TaskSource.Inputs] = TaskSource.FormatInputs(inputs);
    }

    private static void SetLostAfter(JsonObject template, TimeSpan time)
    {
        var isNever = time == Timeout.InfiniteTimeSpan;
        var seconds = (long)time.TotalSeconds;
        template.Metadata().ObjectOrNew("annotations")[JobMarkers.LostAfterSeconds] = isNever ? "never" : $"{seconds}";
        var toleration = new JsonObject
        {
            ["key"] = "node.kubernetes.io/unreachable",
            ["operator"] = "Exists",
            ["effect"] = "NoExecute",
            ["tolerationSeconds"] = seconds,
        };
        if (!isNever) template.ObjectOrNew("spec")["tolerations"] = new JsonArray(toleration);
    }

    private static JsonObject ContainerOf(JobRequest request, JobImage image)
    {
        var container = new JsonObject { ["name"] = Container, ["image"] = image.Name };
        var words = request.Command is [var line] && line.Contains(' ') ? ["/bin/sh", "-c", line] : request.Command;
        container.SetTexts("command", [.. image.Launcher, .. words.Select(Literal)]);
        ContainerEdits.SetCpu(container, request.Cpus);
        ContainerEdits.SetMemory(container, request.Memory ?? "256Mi", request.Memory);
        if (request.Gpus > 0) container.ObjectOrNew("resources").ObjectOrNew("limits")[JobRow.Gpu] = $"{request.Gpus}";
        SetVariables(container, request, image);
        var secrets = request.Secrets.Select(
            name => new JsonObject { ["secretRef"] = new JsonObject { ["name"] = name } });
        if (request.Secrets.Count > 0) container["envFrom"] = new JsonArray([.. secrets]);
        foreach (var port in request.Ports)
        {
            ContainerEdits.SetItem(container, "ports", $"port-{port.Remote}", "containerPort", port.Remote);
        }

        if (!request.IsInteractive) return container;
        container["stdin"] = true;

        // A shell on a terminal outlives its client. A pipe's end must reach the command.
        container[request.HasTty ? "tty" : "stdinOnce"] = true;
        return container;
    }

    private static void SetVariables(JsonObject container, JobRequest request, JobImage image)
    {
        SetVariable(container, "OUTPUT_DIR", OutputPath);
        SetVariable(container, "PYTHONUNBUFFERED", "1");

        // For PyTorch's cache.
        SetVariable(container, "USER", "job");
        if (image.NeedsOtherHome)
        {
            SetVariable(container, "HOME", HomePath);
            SetVariable(container, "PYTHONUSERBASE", image.PythonUserBase!);
        }
        else if (!image.HasHome)
        {
            SetVariable(container, "HOME", "/tmp");
        }

        SetVariable(container, "PET_NPROC_PER_NODE", $"{Math.Max(1, request.Gpus)}");
        if (request.Nodes > 1)
        {
            // torchrun reads each of its flags from a variable with the prefix PET_.
            foreach (var prefix in (string[])["", "PET_"])
            {
                var index = new JsonObject { ["fieldPath"] = $"metadata.labels['{JobMarkers.Index}']" };
                var source = new JsonObject { ["fieldRef"] = index };
                ContainerEdits.SetItem(container, "env", $"{prefix}NODE_RANK", "valueFrom", source);
                SetVariable(container, $"{prefix}NNODES", $"{request.Nodes}");
                SetVariable(container, $"{prefix}MASTER_PORT", MasterPort);
            }
        }

        foreach (var parts in request.Variables.Select(variable => variable.Split('=', 2)))
        {
            ContainerEdits.SetItem(container, "env", parts[0], "value", null);
            SetVariable(container, parts[0], Literal(parts[1]));
        }
    }

    // Sets all that depends on the attempt's name, because each attempt needs a PodGroup of its own.
    private static void MakeGang(JsonObject spec, string attempt)
    {
        // Otherwise the other ranks would wait forever for one that has failed.
        spec["maxFailedIndexes"] = 0;
        var pod = spec.ObjectOrNew("template").ObjectOrNew("spec");
        var name = CompanionName(attempt);
        pod["subdomain"] = name;
        pod["schedulingGroup"] = new JsonObject { ["podGroupName"] = name };
        var term =
            new JsonObject { ["labelSelector"] = SelectorOf(attempt), ["topologyKey"] = "kubernetes.io/hostname" };
        var rules = pod.ObjectOrNew("affinity").ObjectOrNew("podAntiAffinity");
        rules["requiredDuringSchedulingIgnoredDuringExecution"] = new JsonArray(term);
        var container = pod.Items("containers").First();
        spec.ObjectOrNew("template").Metadata().ObjectOrNew("annotations")[JobMarkers.AwaitHost] =
            $"{attempt}-0.{name}";
        SetVariable(container, "MASTER_ADDR", $"{attempt}-0.{name}");
        SetVariable(container, "PET_MASTER_ADDR", $"{attempt}-0.{name}");
    }

    private static string CompanionName(string attempt) => $"job-{attempt}";

    private static JsonObject SelectorOf(string attempt) =>
        new() { ["matchLabels"] = new JsonObject { [AttemptLabel] = attempt } };

    private static void SetVariable(JsonObject container, string name, string value) =>
        ContainerEdits.SetItem(container, "env", name, "value", value);

    // A node expands $(NAME), and reads $$ as $.
    private static string Literal(string text) => text.Replace("$", "$$");
}
