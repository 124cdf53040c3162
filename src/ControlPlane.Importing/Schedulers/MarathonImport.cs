using System.Text.Json.Nodes;
using ControlPlane.Importing.Pods;
using ControlPlane.Importing.Sources;
using static ControlPlane.Importing.Pods.ManifestParts;

namespace ControlPlane.Importing.Schedulers;

/// <summary>Converts Marathon's apps, pods and groups to Deployments or StatefulSets, with their Services.</summary>
internal static class MarathonImport
{
    public static bool IsGroup(SourceField item) => item["apps"].Or(item["groups"]).Or(item["pods"]).IsList;

    /// <param name="parent">The ID of the enclosing group.</param>
    public static IEnumerable<JsonObject> Convert(SourceField item, string parent = "/")
    {
        var id = SlashPath.Combine(parent, IsGroup(item) ? item["id"].Text ?? "" : item["id"].Required);
        item["dependencies"].LeaveOut("all workloads start at once, and restart until what they need is there");
        if (!IsGroup(item)) return item["containers"].Exists ? ConvertPod(item, id) : ConvertApp(item, id);
        return item["apps"].Items.Concat(item["pods"].Items).Concat(item["groups"].Items)
            .SelectMany(member => Convert(member, id));
    }

    private static List<JsonObject> ConvertApp(SourceField app, string id)
    {
        var pod = new ImportedPod(NameFor(id), app);
        var docker = app["container"]["docker"];
        var main = pod.AddContainer("main", docker["image"].Text);
        var isDocker = app["container"]["type"].OneOf("DOCKER", "MESOS") != "MESOS" && main.HasImage;
        main.ReadCommand(app["cmd"], app["args"]);
        main.ReadResources(app, defaultCpus: 1);
        ReadLimits(main, app["resourceLimits"]);
        var ports = ReadPorts(app, main);
        SetTaskVariables(main, id);
        main.ReadVolumes(app["container"]["volumes"], app["secrets"]);
        main.ReadSandbox(app, isDocker);
        main.ReadEnvironment(app["env"], app["secrets"]);
        main.SetUser(app["user"]);
        main.ReadImageOptions(docker, app["secrets"]);
        main.ReadChecks(app, ports);
        main.Json.Set("tty", app["tty"].Flag);
        pod.Spec.Set("terminationGracePeriodSeconds", app["taskKillGracePeriodSeconds"].Seconds);
        ReadPlacement(pod, app);
        return [ToWorkload(pod, app, app["instances"], app["upgradeStrategy"]), .. ports.ToManifests(app["labels"])];
    }

    private static MarathonPorts ReadPorts(SourceField app, ImportedContainer main)
    {
        var docker = app["container"]["docker"];
        var mappings = app["container"]["portMappings"].Or(docker["portMappings"]).Items;
        var isHost = IsHostNetwork(main.Pod, app["networks"].Items.FirstOrDefault()?["mode"] ?? docker["network"],
            byDefault: mappings.Count == 0 && !app["ipAddress"].Exists);
        var ports = new MarathonPorts(main.Pod, isHost);
        var definitions = app["portDefinitions"].Or(app["ports"]);
        var isMapped = mappings.Count > 0 && !(isHost && definitions.Exists);
        foreach (var port in isMapped ? mappings : definitions.Items)
        {
            ports.Add(main, port, isRequired: !isMapped && app["requirePorts"].Flag == true);
        }

        // Marathon gives one port to an app that defines none.
        if (ports.Count == 0 && isHost && !definitions.Exists && (app.Mentions("PORT") || app["healthChecks"].Exists))
        {
            ports.Add(main, definitions, isRequired: false);
        }

        ports.SetVariables(main, isPod: false);
        return ports;
    }

    private static List<JsonObject> ConvertPod(SourceField source, string id)
    {
        var pod = new ImportedPod(NameFor(id), source);
        var secrets = source["secrets"];
        var tasks = source["containers"].Items
            .ConvertAll(task => (task, pod.AddContainer(task["name"].Required, task["image"]["id"].Text)));
        var ports = new MarathonPorts(
            pod, IsHostNetwork(pod, source["networks"].Items.FirstOrDefault()?["mode"], byDefault: true));
        var volumes = source["volumes"].Items;
        foreach (var volume in volumes) TaskSandbox.AddVolume(pod, volume["name"].Required, volume, secrets);
        foreach (var (task, container) in tasks)
        {
            foreach (var endpoint in task["endpoints"].Items) ports.Add(container, endpoint, isRequired: false);
        }

        foreach (var (task, container) in tasks)
        {
            var command = task["exec"]["command"];
            if (command["argv"].Exists && task["exec"]["overrideEntrypoint"].Flag == true)
            {
                container.Json["command"] = Words(command["argv"].Texts);
            }
            else container.ReadCommand(command["shell"], command["argv"]);
            task["image"]["kind"].OneOf("DOCKER");
            container.ReadImageOptions(task["image"], secrets);
            container.ReadResources(task["resources"], defaultCpus: 1);
            ReadLimits(container, task["resourceLimits"]);
            ports.SetVariables(container, isPod: true);
            SetTaskVariables(container, id);
            foreach (var mount in task["volumeMounts"].Items)
            {
                var volume = volumes.Find(one => one["name"].Text == mount["name"].Required)
                    ?? throw mount["name"].Invalid("must be the name of one of the pod's volumes");
                container.Mount(NameFor(mount["name"].Required), TaskSandbox.PathOf(mount["mountPath"]),
                    mount["readOnly"].Flag == true, volume["secret"].Exists ? "value" : null);
            }

            container.ReadSandbox(task, isDocker: false);
            container.ReadEnvironment(source["environment"], secrets);
            container.ReadEnvironment(task["environment"], secrets);
            container.SetUser(task["user"].Or(source["user"]));
            container.ReadChecks(task, ports);
            container.Json.Set("tty", task["tty"].Flag);
        }

        pod.Spec.Set("terminationGracePeriodSeconds",
            tasks.Max(one => one.task["lifecycle"]["killGracePeriodSeconds"].Seconds));
        ReadPlacement(pod, source["scheduling"]["placement"]);
        source["scaling"]["kind"].OneOf("fixed");
        var workload = ToWorkload(pod, source, source["scaling"]["instances"], source["scheduling"]["upgrade"]);
        return [workload, .. ports.ToManifests(source["labels"])];
    }

    private static bool IsHostNetwork(ImportedPod pod, SourceField? mode, bool byDefault)
    {
        var name = mode?.OneOf("host", "bridge", "user", "container", "container/bridge", "none");
        var isHost = name is null ? byDefault : name == "host";
        if (name == "none") mode!.LeaveOut("every pod has a network; add a NetworkPolicy");
        if (isHost) pod.UseHostNetwork();
        else if (pod.IsHostProcess) mode?.LeaveOut("a command without an image uses the host's network");
        return isHost || pod.IsHostProcess;
    }

    private static void SetTaskVariables(ImportedContainer container, string id)
    {
        container.SetVariable("MARATHON_APP_ID", id);
        container.SetVariableFromPod("MESOS_TASK_ID", "metadata.name");
    }

    private static void ReadLimits(ImportedContainer container, SourceField limits)
    {
        if (limits["mem"].Text == "unlimited") container.Json.Object("resources", "limits")?.Remove("memory");
        container.Json.Set("resources.limits.cpu", ImportedContainer.Cores(Limit("cpus")))
            .Set("resources.limits.memory", ImportedContainer.Bytes(Limit("mem") * ImportedContainer.Mebibyte));

        decimal? Limit(string name) => limits[name].Text == "unlimited" ? null : limits[name].Number;
    }

    private static void ReadPlacement(ImportedPod pod, SourceField placement)
    {
        pod.ReadConstraints(placement["constraints"]);
        var roles = placement["acceptedResourceRoles"];
        if (roles.Texts is not ["*"]) roles.LeaveOut("label those nodes and add a nodeSelector");
    }

    private static JsonObject ToWorkload(ImportedPod pod, SourceField item, SourceField instances, SourceField upgrade)
    {
        var workload = pod.ToWorkload(pod.Claims.Count > 0 ? "StatefulSet" : "Deployment", instances.Integer ?? 1);
        foreach (var label in item["labels"].Members.Where(label => !MarathonAccess.IsConfidential(label.Name)))
        {
            workload.Annotate(label.Name, label.Value, label);
        }

        if (pod.Claims.Count > 0 || !upgrade.Exists) return workload;
        var unavailable = Math.Floor(100 - 100 * (upgrade["minimumHealthCapacity"].Number ?? 1));
        var surge = Math.Ceiling(100 * (upgrade["maximumOverCapacity"].Number ?? 1));
        // Like Marathon, start one extra instance if a rollout could not proceed otherwise.
        return workload.Set("spec.strategy.rollingUpdate", Map(("maxUnavailable", $"{unavailable:0}%"),
            ("maxSurge", unavailable == 0 && surge == 0 ? (JsonNode)1 : $"{surge:0}%")));
    }
}
