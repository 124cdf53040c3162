using System.Text.RegularExpressions;
using ControlPlane.Importing.Pods;
using ControlPlane.Importing.Sources;
using static ControlPlane.Importing.Pods.ManifestParts;

namespace ControlPlane.Importing.Schedulers;

/// <summary>Converts the fields of a Mesos task that Marathon, Chronos, Metronome and Aurora have in common.</summary>
internal static partial class TaskFields
{
    /// <summary>Reserves resources as Mesos does: CPU is a share, and memory is also a limit.</summary>
    public static void Reserve(this ImportedContainer container, decimal? cpus, decimal? memory, decimal? disk) =>
        container.Json.Set("resources.requests.cpu", ImportedContainer.Cores(cpus))
            .Set("resources.requests.memory", ImportedContainer.Bytes(memory))
            .Set("resources.requests.ephemeral-storage", ImportedContainer.Bytes(disk))
            .Set("resources.limits.memory", ImportedContainer.Bytes(memory));

    public static void ReadResources(this ImportedContainer container, SourceField task, decimal defaultCpus)
    {
        container.Reserve(task["cpus"].Number ?? defaultCpus, (task["mem"].Number ?? 128) * ImportedContainer.Mebibyte,
            task["disk"].Number * ImportedContainer.Mebibyte);
        container.SetGpus(task["gpus"].Integer);
    }

    /// <summary>Converts a shell command, or else arguments, which follow an image's entry point.</summary>
    public static void ReadCommand(this ImportedContainer container, SourceField shell, SourceField arguments)
    {
        if (shell.Text is not null) container.Json["command"] = Words("/bin/sh", "-c", shell.Text);
        else container.Json.Set(container.HasImage ? "args" : "command", Words(arguments.Texts));
        foreach (var part in arguments.Items.Append(shell)) WarnOfMesosNames(part);
    }

    public static void ReadEnvironment(this ImportedContainer container, SourceField variables, SourceField secrets)
    {
        foreach (var variable in variables.Members)
        {
            WarnOfMesosNames(variable);
            if (!variable.IsObject) container.SetVariable(variable.Name, variable.Value);
            else
            {
                container.SetVariable(variable.Name, "valueFrom.secretKeyRef",
                    Map(("name", SecretFor(variable["secret"], secrets)), ("key", "value")));
            }
        }
    }

    /// <summary>Returns the name of the Secret that the user must create for a reference to DC/OS's store.</summary>
    public static string SecretFor(SourceField reference, SourceField secrets, string key = "value")
    {
        var name = NameFor(secrets[reference.Required]["source"].Text ?? reference.Required);
        reference.Warn($"create its Secret: kubectl create secret generic {name} --from-file={key}=FILE"
            + (key == "value" ? "" : " --type=kubernetes.io/dockerconfigjson"));
        return name;
    }

    /// <summary>Converts the options beside an image's name.</summary>
    public static void ReadImageOptions(this ImportedContainer container, SourceField docker, SourceField secrets)
    {
        if (docker["forcePullImage"].Or(docker["forcePull"]).Flag == true) container.Json["imagePullPolicy"] = "Always";
        else if (container.HasImage) container.Json["imagePullPolicy"] = "IfNotPresent";
        if (docker["privileged"].Flag == true) container.Json.Set("securityContext.privileged", true);
        if (docker["pullConfig"]["secret"] is { Exists: true } secret)
        {
            container.Pod.Spec.Include(
                "imagePullSecrets", Map(("name", SecretFor(secret, secrets, ".dockerconfigjson"))));
        }

        foreach (var parameter in docker["parameters"].Items)
        {
            var key = parameter["key"].Or(parameter["name"]).Required;
            var value = parameter["value"];
            if (key is "cap-add" or "cap-drop") container.ChangeCapability(key["cap-".Length..], value.Required);
            else if (key == "user") container.SetUser(value);
            else if (key == "workdir") container.Json["workingDir"] = value.Required;
            else if (key == "entrypoint" && container.Json["command"] is null)
            {
                container.Json["command"] = Words(value.Required);
            }
            else if (key == "env" && value.Required.Split('=', 2) is [var name, var text])
            {
                container.SetVariable(name, text);
            }
            else parameter.LeaveOut($"the Docker option --{key} is not converted");
        }
    }

    /// <summary>Converts constraints, each written as a list, as an object, or with colons.</summary>
    public static void ReadConstraints(this ImportedPod pod, SourceField constraints)
    {
        foreach (var one in constraints.Items)
        {
            List<string> parts = one switch
            {
                { IsList: true } => one.Texts,
                { IsObject: true } =>
                    [one["attribute"].Or(one["fieldName"]).Required, one["operator"].Required, one["value"].Text ?? ""],
                _ => [.. one.Required.Split(':', 3)],
            };
            if (parts.Count is not (2 or 3)) throw one.Invalid("must have an attribute, an operator and maybe a value");
            var label = NodeLabelFor(parts[0]);
            var value = parts.ElementAtOrDefault(2) ?? "";
            switch (parts[1].ToUpperInvariant(), value)
            {
                case ("UNIQUE", "") or ("MAX_PER", "1") or ("CLUSTER", ""):
                    pod.Colocate(label, isTogether: parts[1].ToUpperInvariant() == "CLUSTER");
                    break;
                case ("GROUP_BY" or "MAX_PER", _):
                    pod.Spread(label);
                    if (value != "") one.Warn($"left out: the number {value}; the instances are spread evenly");
                    break;
                case ("CLUSTER" or "IS" or "EQ" or "EQUALS" or "LIKE" or "UNLIKE", _)
                    when Alternatives().Match(value.Replace(@"\.", ".")) is { Success: true } match:
                    pod.RequireNodeLabel(label, isEqual: parts[1].ToUpperInvariant() != "UNLIKE",
                        match.Groups["value"].Captures.Select(capture => capture.Value));
                    break;
                default:
                    one.LeaveOut($"a node affinity cannot express {parts[1]} {value}; add a nodeSelector");
                    break;
            }
        }
    }

    /// <summary>Returns a cron schedule with Sunday as 0, because Kubernetes rejects 7.</summary>
    public static string CronOf(SourceField schedule)
    {
        var fields = schedule.Required.Split(' ', StringSplitOptions.RemoveEmptyEntries);
        if (fields is not [.. var others, var days]) return "";
        return string.Join(' ', others.Append(string.Join(',', days.Split(',').Select(WithSundayAsZero))));

        static string WithSundayAsZero(string day) => day switch
        {
            "7" => "0",
            [.., '-', '7'] => $"{day[..^1]}6,0",
            _ => day,
        };
    }

    public static string NodeLabelFor(string attribute) => attribute switch
    {
        "hostname" or "@hostname" or "host" => "kubernetes.io/hostname",
        "@zone" or "@region" => $"topology.kubernetes.io/{attribute[1..]}",
        _ => attribute,
    };

    public static void WarnOfMesosNames(SourceField value)
    {
        if (!value.Mentions(".mesos") && !value.Mentions("dcos.directory")) return;
        value.Warn("names under .mesos and dcos.directory do not resolve; replace them with the names of Services");
    }

    [GeneratedRegex(@"\A\^?\(?((?<value>[a-zA-Z0-9]([-_.a-zA-Z0-9]{0,61}[a-zA-Z0-9])?)(\|(?=.)|\)?\$?\z))+\z")]
    private static partial Regex Alternatives();
}
