using ControlPlane.Importing.Pods;
using ControlPlane.Importing.Sources;
using static ControlPlane.Importing.Pods.ManifestParts;

namespace ControlPlane.Importing.Compose;

/// <summary>Converts the process of a Compose service: its command, variables, resources and privileges.</summary>
internal static class ComposeContainer
{
    public static ImportedContainer Add(ImportedPod pod, SourceField service, ComposeVariables variables)
    {
        var main = pod.AddContainer("main", ImageOf(service, pod.Name));
        var entrypoint = service["entrypoint"].CommandWords();
        var command = service["command"].CommandWords();
        // An empty entry point removes the image's.
        if (service["entrypoint"].Exists && entrypoint is [] or [""])
        {
            entrypoint = command;
            command = [];
        }

        main.Json.Set("command", Words(entrypoint)).Set("args", Words(command))
            .Set("workingDir", service["working_dir"].Text).Set("imagePullPolicy", PullPolicyOf(service["pull_policy"]))
            .Set("tty", service["tty"].Flag).Set("stdin", service["stdin_open"].Flag);
        pod.Spec.Set("terminationGracePeriodSeconds", service["stop_grace_period"].DurationSeconds());
        foreach (var (field, hook) in new[] { ("post_start", "postStart"), ("pre_stop", "preStop") })
        {
            if (service[field].Items is not [var first, ..]) continue;
            main.Json.Set($"lifecycle.{hook}.exec.command",
                ListOf([.. first["command"].CommandWords()]));
        }

        ReadEnvironment(main, service, variables);
        ReadResources(main, service);
        ReadPrivileges(main, service);
        ReadHealthCheck(main, service["healthcheck"]);
        return main;
    }

    private static string ImageOf(SourceField service, string name)
    {
        // An unset variable can leave the registry or the tag empty.
        var image = service["image"].Text?.Trim(':', '/') is [_, ..] given ? given : $"localhost/{name}:latest";
        if (!service["image"].Or(service["build"]).Exists)
        {
            throw service.Error("has neither image nor build; add one, or if this file overrides another, name both: "
                + "controlplane import BASE OVERRIDE");
        }

        service["build"].LeaveOut($"nothing is built; build {image}, then push it or run: controlplane image load");
        return image;
    }

    private static string PullPolicyOf(SourceField policy)
    {
        if (policy.Text is "always" or "never") return policy.OneOf("Always", "Never")!;
        if (policy.Text is not ("missing" or "if_not_present")) policy.LeaveOut("only a missing image is pulled");
        return "IfNotPresent";
    }

    private static void ReadEnvironment(ImportedContainer main, SourceField service, ComposeVariables variables)
    {
        var own = new OrderedDictionary<string, string?>();
        var ofFiles = new OrderedDictionary<string, string>();
        foreach (var (name, value, _) in service["environment"].Pairs())
        {
            own[name] = value ?? variables[name];
            if (own[name] is null) variables.ReportUnset(name);
        }

        foreach (var file in service["env_file"].Items)
        {
            var path = SourceFiles.Beside(file.File, (file.IsObject ? file["path"] : file).Required);
            var isOptional = file.IsObject && file["required"].Flag == false && !LocalPath.Exists(path);
            var isRaw = file.IsObject && file["format"].OneOf("raw") is not null;
            var values = variables.ReadFile(file, path, own, ofFiles, isRaw);
            if (values is not null) file.Warn($"the manifests contain the variables of {path}");
            else if (!isOptional) file.ReportLoss($"its variables, because {path} is missing or too large");
            foreach (var (name, value) in values ?? []) ofFiles[name] = value;
        }

        // A variable that environment lists without a value hides the one from a file.
        foreach (var (name, value) in ofFiles.Where(one => !own.ContainsKey(one.Key))) main.SetVariable(name, value);
        foreach (var (name, value) in own.Where(one => one.Value is not null)) main.SetVariable(name, value);
    }

    private static void ReadResources(ImportedContainer main, SourceField service)
    {
        var resources = service["deploy"]["resources"];
        var limits = resources["limits"];
        var reserved = resources["reservations"];
        var cpus = limits["cpus"].Or(service["cpus"]).Number ?? (!service["cpu_quota"].Exists ? null
            : service["cpu_quota"].Number / Math.Max(1, service["cpu_period"].Number ?? 100_000));
        Set("cpu", ImportedContainer.Cores(cpus), ImportedContainer.Cores(
            reserved["cpus"].Number ?? (cpus > 0 ? null : service["cpu_shares"].Number / 1024)));
        Set("memory", ImportedContainer.Bytes(limits["memory"].Or(service["mem_limit"]).SizeBytes()),
            ImportedContainer.Bytes(reserved["memory"].Or(service["mem_reservation"]).SizeBytes()));
        var gpus = reserved["devices"].Items.Find(device => device["capabilities"].Mentions("gpu"))
            ?? service["gpus"].Items.FirstOrDefault();
        if (gpus is null) return;
        var count = gpus.IsObject && gpus["count"].Text is not ("all" or "-1") ? gpus["count"].Integer : null;
        if (count is null) gpus.Warn("gets one GPU; set a count for more");
        main.SetGpus(count ?? 1);

        // A missing request would default to the limit, but a limit in Compose reserves nothing.
        void Set(string name, string? limit, string? request) => main.Json.Set($"resources.limits.{name}", limit)
            .Set($"resources.requests.{name}", request ?? (limit is null ? null : "0"));
    }

    private static void ReadPrivileges(ImportedContainer main, SourceField service)
    {
        main.SetUser(service["user"]);
        main.Json.Set("securityContext.privileged", service["privileged"].Flag)
            .Set("securityContext.readOnlyRootFilesystem", service["read_only"].Flag);
        foreach (var name in service["cap_add"].Texts) main.ChangeCapability("add", name);
        foreach (var name in service["cap_drop"].Texts) main.ChangeCapability("drop", name);
        foreach (var option in service["security_opt"].Items)
        {
            var text = option.Required.Replace('=', ':');
            if (text == "seccomp:unconfined") main.Json.Set("securityContext.seccompProfile.type", "Unconfined");
            else if (text is "no-new-privileges" or "no-new-privileges:true" && service["privileged"].Flag != true)
            {
                main.Json.Set("securityContext.allowPrivilegeEscalation", false);
            }
            else option.LeaveOut("it has no equivalent");
        }

        foreach (var group in service["group_add"].Items)
        {
            if (long.TryParse(group.Text, out var id)) main.Pod.Spec.Include("securityContext.supplementalGroups", id);
            else group.LeaveOut("a pod needs a numeric ID");
        }

        foreach (var (name, value, field) in service["sysctls"].Pairs())
        {
            if (service["network_mode"].Text == "host") field.LeaveOut("set it on the node");
            else main.Pod.Spec.Include("securityContext.sysctls", Map(("name", name), ("value", value)));
        }

        foreach (var mode in new[] { service["pid"], service["ipc"] })
        {
            if (mode.Text == "host") main.Pod.Spec.Default($"host{mode.Name.ToUpperInvariant()}", true);
            else mode.LeaveOut("only the host's namespace can be shared");
        }
    }

    // Docker does not restart an unhealthy container, so there is no liveness probe.
    private static void ReadHealthCheck(ImportedContainer main, SourceField check)
    {
        if (!check["test"].Exists || check["disable"].Flag == true || check["test"].Texts is ["NONE", ..]) return;
        var command = check["test"].Texts switch
        {
            ["CMD", .. var words] => Words(words),
            ["CMD-SHELL", .. var words] => Words(["/bin/sh", "-c", .. words]),
            [var line] => Words("/bin/sh", "-c", line),
            _ => throw check["test"].Invalid("must start with CMD, CMD-SHELL or NONE"),
        };
        main.Json["readinessProbe"] = Map(("exec.command", command), ("failureThreshold", check["retries"].Integer),
            ("periodSeconds", check["interval"].DurationSeconds() ?? 30),
            ("timeoutSeconds", check["timeout"].DurationSeconds() ?? 30));

        // Until its first success, the check runs often. It never restarts the container.
        if (check["start_period"].DurationSeconds() is not > 0) return;
        main.Json["startupProbe"] = main.Json["readinessProbe"]!.DeepClone().AsObject()
            .Set("periodSeconds", Math.Max(1, check["start_interval"].DurationSeconds() ?? 5))
            .Set("failureThreshold", int.MaxValue);
    }
}
