using System.Text.Json.Nodes;
using ControlPlane.Importing.Pods;
using ControlPlane.Importing.Sources;
using static ControlPlane.Importing.Pods.ManifestParts;

namespace ControlPlane.Importing.Schedulers;

/// <summary>Converts the health and readiness checks of Marathon's apps and pods to probes.</summary>
internal static class MarathonChecks
{
    public static void ReadChecks(this ImportedContainer container, SourceField task, MarathonPorts ports)
    {
        if (First(task["healthChecks"].Or(task["healthCheck"])) is { } health
            && ProbeOf(health, container, ports) is { } probe)
        {
            var failures = health["maxConsecutiveFailures"].Integer ?? 3;
            container.SetHealthCheck(probe, failures, failures == 0 ? 0 : health["gracePeriodSeconds"].Seconds ?? 300);
            if (failures == 0 && task["readinessChecks"].Items.Count > 0) health.LeaveOut("the readiness check wins");
        }

        if (First(task["readinessChecks"]) is not { } readiness) return;
        container.Json.Set("readinessProbe", ProbeOf(readiness, container, ports));
    }

    private static SourceField? First(SourceField checks)
    {
        foreach (var other in checks.Items.Skip(1)) other.LeaveOut("a container has only one probe of each type");
        return checks.Items.FirstOrDefault();
    }

    private static JsonObject? ProbeOf(SourceField check, ImportedContainer container, MarathonPorts ports)
    {
        // An app names the protocol, and a pod has an object for each.
        var details = check["http"].Or(check["tcp"]).Or(check["exec"]).Or(check);
        var protocol = details.Name == "tcp" ? "TCP" : details["protocol"].Or(details["scheme"])
            .OneOf("HTTP", "HTTPS", "TCP", "COMMAND", "MESOS_HTTP", "MESOS_HTTPS", "MESOS_TCP")?.Replace("MESOS_", "")
            ?? (details["command"].Exists ? "COMMAND" : "HTTP");
        var probe = Map(("initialDelaySeconds", check["delaySeconds"].Seconds),
            ("periodSeconds", check["intervalSeconds"].Seconds ?? 60),
            ("timeoutSeconds", check["timeoutSeconds"].Seconds ?? 20));
        if (protocol == "COMMAND")
        {
            var command = details["command"];
            return probe.Set("exec.command", command.IsObject && command["argv"].Exists ? Words(command["argv"].Texts)
                : Words("/bin/sh", "-c",
                    (command.IsObject ? command["value"].Or(command["shell"]) : command).Required));
        }

        if (ports.TargetOf(details, container) is not { } port)
        {
            check.LeaveOut("its port is not defined, or is a dynamic port outside the first container");
            return null;
        }

        return protocol == "TCP" ? probe.Set("tcpSocket.port", port)
            : probe.Set("httpGet", Map(("port", port), ("path", details["path"].Text), ("scheme", protocol)));
    }
}
