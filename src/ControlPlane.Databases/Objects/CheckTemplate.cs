using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Quantities;
using ControlPlane.Databases.Engines;

namespace ControlPlane.Databases.Objects;

/// <summary>Builds the pods that check a new template. They have no data, credentials or labels. Pure.</summary>
internal static class CheckTemplate
{
    private const long DeadlineSeconds = 900;

    private static readonly string[] ServerVariables = [PostgresParameters.Variable, "EXTENSIONS"];

    /// <summary>Returns the resources that a template needs beyond those of a pod, or null if there are none.</summary>
    public static JsonObject? IncreaseOf(JsonObject pod, JsonObject set, DatabaseEngine engine)
    {
        var old = pod.Items("spec", "containers").FirstOrDefault(one => one.Text("name") == engine.Name);
        var wanted = DatabaseTemplate.ContainerOf(set, engine);
        var cpu = Increase("requests", "cpu");
        var memory = Increase("requests", "memory");
        var limit = Increase("limits", "memory");
        if (cpu.IsZero && memory.IsZero && limit.IsZero) return null;
        var container = new JsonObject();
        var hasLimit = wanted.At("resources", "limits", "memory") is not null;
        ContainerEdits.SetCpu(container, $"{cpu}");
        ContainerEdits.SetMemory(container, $"{memory}", hasLimit ? $"{Larger(limit, memory)}" : null);
        return container.Object("resources");

        Quantity Increase(string kind, string name)
        {
            var difference = AmountOf(wanted.At("resources", kind, name)) - AmountOf(old.At("resources", kind, name));
            return Larger(difference, Quantity.Zero);
        }
    }

    /// <param name="quotaKey">Such as <c>requests.cpu</c>, <c>limits.memory</c> or <c>memory</c>.</param>
    public static bool Grows(JsonObject increase, string quotaKey)
    {
        var path = quotaKey.Contains('.') ? quotaKey.Split('.', 2) : ["requests", quotaKey];
        return !AmountOf(increase.At(path[0], path[1])).IsZero;
    }

    /// <summary>Whether a template has a change on which the server may not start, whatever its data.</summary>
    public static bool ChangesServer(JsonObject stored, JsonObject wanted, DatabaseEngine engine)
    {
        var old = DatabaseTemplate.ContainerOf(stored, engine);
        var next = DatabaseTemplate.ContainerOf(wanted, engine);
        return old.Text("image") != next.Text("image")
            || MemberTemplate.IsMember(stored) != MemberTemplate.IsMember(wanted)
            || ServerVariables.Any(name => ValueOf(old, name) != ValueOf(next, name));

        static string ValueOf(JsonObject container, string name) =>
            container.Items("env").FirstOrDefault(one => one.Text("name") == name).Text("value");
    }

    /// <summary>Returns a pod that only has to be scheduled.</summary>
    /// <param name="node">Null for any.</param>
    public static JsonObject ForCapacity(DatabaseObjects database, JsonObject set, JsonObject increase, string? node)
    {
        var container = NewContainer(set, database.Engine);
        container["resources"] = increase.DeepClone();
        container.SetTexts("command", ["/bin/sh", "-c", "exit"]);
        return NewPod(database, set, container, node);
    }

    /// <summary>Returns a pod that runs <see cref="DatabaseEngine.Check"/>, and so also pulls the image.</summary>
    public static JsonObject ForServer(DatabaseObjects database, JsonObject set, string node)
    {
        var model = DatabaseTemplate.ContainerOf(set, database.Engine);
        var container = NewContainer(set, database.Engine);
        var variables = model.Items("env").Where(one => one.At("valueFrom") is null);
        container["env"] = new JsonArray([.. variables.Select(one => one.DeepClone())]);
        container.SetTexts("command", DatabaseEngine.CommandOf(database.Engine.Check));

        // It never touches most of its shared memory.
        ContainerEdits.SetCpu(container, "50m");
        ContainerEdits.SetMemory(container, "64Mi", model.At("resources", "limits", "memory") is null ? null : "256Mi");
        var pod = NewPod(database, set, container, node);
        (string Name, string Path)[] mounts =
            [("data", DatabaseEngine.MountPath), ("tmp", "/tmp"), ("shm", "/dev/shm")];
        foreach (var (name, path) in mounts)
        {
            ContainerEdits.SetItem(pod.Object("spec")!, "volumes", name, "emptyDir", new JsonObject());
            ContainerEdits.SetItem(container, "volumeMounts", name, "mountPath", path);
        }

        return pod;
    }

    private static Quantity AmountOf(JsonNode? value) =>
        Quantity.TryParse(value.Text(), out var amount) ? amount : Quantity.Zero;

    private static Quantity Larger(Quantity first, Quantity second) => first > second ? first : second;

    private static JsonObject NewContainer(JsonObject set, DatabaseEngine engine)
    {
        var container = new JsonObject { ["name"] = "check", ["terminationMessagePolicy"] = "FallbackToLogsOnError" };
        foreach (var field in (string[])["image", "imagePullPolicy", "securityContext"])
        {
            container.Restore(field, DatabaseTemplate.ContainerOf(set, engine));
        }

        return container;
    }

    private static JsonObject NewPod(DatabaseObjects database, JsonObject set, JsonObject container, string? node)
    {
        var spec = new JsonObject
        {
            ["containers"] = new JsonArray(container),
            ["restartPolicy"] = "Never",
            ["activeDeadlineSeconds"] = DeadlineSeconds,
            ["terminationGracePeriodSeconds"] = 0,
            ["automountServiceAccountToken"] = false,
        };
        string[] inherited =
        [
            "securityContext", "enableServiceLinks", "tolerations", "nodeSelector", "imagePullSecrets",
            "priorityClassName", "runtimeClassName", "schedulerName",
        ];
        foreach (var field in inherited) spec.Restore(field, set.Object("spec", "template", "spec")!);
        if (node is not null)
        {
            spec["affinity"] = JsonNode.Parse($$"""
                {"nodeAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": {"nodeSelectorTerms": [
                  {"matchFields": [{"key": "metadata.name", "operator": "In", "values": ["{{node}}"]}]}]} } }
                """);
        }

        var pod = database.NewObject(Pod.Resource, database.CheckPodName);
        pod.Metadata().Remove("labels");
        pod.Metadata().Restore("annotations", set.Object("spec", "template", "metadata")!);
        pod["spec"] = spec;
        return pod;
    }
}
