using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Api.Kinds.Pods;

namespace ControlPlane.ApiServer.Admission.PodSecurity;

/// <summary>A failed check of the Pod Security Standards.</summary>
/// <param name="Reason">Kubernetes' name for the check, such as <c>host namespaces</c>.</param>
internal readonly record struct SecurityViolation(string Reason, string Detail)
{
    public override string ToString() => $"{Reason} ({Detail})";
}

/// <summary>Evaluates a pod or a pod template against the Pod Security Standards, in Kubernetes' order.</summary>
internal sealed class PodSecurityChecks
{
    private const string AppArmorAnnotation = "container.apparmor.security.beta.kubernetes.io/";

    private static readonly string[] BaselineCapabilities =
    [
        "AUDIT_WRITE", "CHOWN", "DAC_OVERRIDE", "FOWNER", "FSETID", "KILL", "MKNOD", "NET_BIND_SERVICE", "SETFCAP",
        "SETGID", "SETPCAP", "SETUID", "SYS_CHROOT",
    ];

    private static readonly string[] RestrictedVolumes =
    [
        "name", "configMap", "csi", "downwardAPI", "emptyDir", "ephemeral", "image", "persistentVolumeClaim",
        "projected", "secret",
    ];

    // Each safe sysctl, with the minor version that first allows it.
    private static readonly Dictionary<string, int> SafeSysctls = new()
    {
        ["kernel.shm_rmid_forced"] = 0,
        ["net.ipv4.ip_local_port_range"] = 0,
        ["net.ipv4.tcp_syncookies"] = 0,
        ["net.ipv4.ping_group_range"] = 0,
        ["net.ipv4.ip_unprivileged_port_start"] = 0,
        ["net.ipv4.ip_local_reserved_ports"] = 27,
        ["net.ipv4.tcp_keepalive_time"] = 29,
        ["net.ipv4.tcp_fin_timeout"] = 29,
        ["net.ipv4.tcp_keepalive_intvl"] = 29,
        ["net.ipv4.tcp_keepalive_probes"] = 29,
        ["net.ipv4.tcp_rmem"] = 32,
        ["net.ipv4.tcp_wmem"] = 32,
    };

    private readonly List<SecurityViolation> _violations = [];
    private readonly JsonObject? _annotations;
    private readonly JsonObject _spec;
    private readonly List<JsonObject> _containers;
    private readonly SecurityPolicy _policy;

    private PodSecurityChecks(JsonObject pod, SecurityPolicy policy)
    {
        _annotations = pod.Object("metadata", "annotations");
        _spec = pod.Object("spec") ?? [];
        _policy = policy;
        _containers =
            [.. _spec.Items("initContainers"), .. _spec.Items("containers"), .. _spec.Items("ephemeralContainers")];
    }

    public static List<SecurityViolation> Evaluate(JsonObject pod, SecurityPolicy policy)
    {
        if (policy.IsPrivileged) return [];
        var checks = new PodSecurityChecks(pod, policy);
        checks.CheckBaseline();
        if (policy.Level == SecurityLevel.Restricted) checks.CheckRestricted();
        return checks._violations;
    }

    // Restricted replaces some baseline checks with stricter ones.
    private bool IsRestrictedSince(int minor) => _policy.Level == SecurityLevel.Restricted && _policy.Minor >= minor;

    private void CheckBaseline()
    {
        CheckAppArmor();
        if (!IsRestrictedSince(22))
        {
            Report("non-default capabilities", AddedCapabilities(BaselineCapabilities));
        }

        Report("host namespaces", string.Join(", ",
            ((string[])["hostNetwork", "hostPID", "hostIPC"]).Where(name => _spec.Flag(name) == true)
                .Select(name => $"{name}=true")));
        if (!IsRestrictedSince(0))
        {
            Report(
                "hostPath volumes", Names("volume", _spec.Items("volumes").Where(one => one.ContainsKey("hostPath"))));
            Report("inline nfs volumes", Names("volume", _spec.Items("volumes").Where(IsMountedExport)),
                "must be replaced by a claim for a PersistentVolume, which an administrator creates");
        }

        var withHostPorts = _containers.FindAll(one => HostPortsOf(one).Any());
        Report("hostPort", Names("container", withHostPorts),
            $"must not use hostPort {string.Join(", ", withHostPorts.SelectMany(HostPortsOf).Distinct().Order())}");
        if (_annotations.Text(DynamicPorts.Annotation).Length > 0)
        {
            Report("dynamic host ports", $"the annotation {DynamicPorts.Annotation} must not be set");
        }

        if (_policy.Minor >= 34)
        {
            Report("probe or lifecycle host", Names("container", _containers.Where(HasProbeHost)),
                "must not set the host of a probe or lifecycle hook");
        }

        Report("privileged", Containers(context => context.Flag("privileged") == true),
            "must not set securityContext.privileged=true");
        Report("procMount", Containers(context => context.Text("procMount") is not ("" or "Default")),
            "must not set securityContext.procMount to \"Unmasked\"");
        Report("seLinuxOptions", PodAndContainers(context => IsForbidden(context.Object("seLinuxOptions"))),
            "must not set a user, a role or a non-container type in securityContext.seLinuxOptions");
        if (!IsRestrictedSince(19)) CheckSeccompType();
        Report("forbidden sysctls", string.Join(", ", _spec.Items("securityContext", "sysctls")
            .Select(sysctl => sysctl.Text("name"))
            .Where(name => !SafeSysctls.TryGetValue(name, out var since) || since > _policy.Minor)));
        Report("hostProcess", PodAndContainers(context => context.Flag("windowsOptions", "hostProcess") == true),
            "must not set securityContext.windowsOptions.hostProcess=true");
        if (_annotations.Text(RuntimeLabels.Runtime) == "process")
        {
            Report("host processes", "pod", $"must not have the annotation {RuntimeLabels.Runtime}: process");
        }
    }

    // Kubernetes exempts Windows pods from some of these. Every node here runs Linux, whatever spec.os says.
    private void CheckRestricted()
    {
        if (IsRestrictedSince(8))
        {
            Report("allowPrivilegeEscalation != false",
                Containers(context => context.Flag("allowPrivilegeEscalation") != false),
                "must set securityContext.allowPrivilegeEscalation=false");
        }

        if (IsRestrictedSince(22))
        {
            var notDropping = Containers(context => !context.Texts("capabilities", "drop").Contains("ALL"));
            string[] details =
            [
                notDropping.Length == 0 ? "" : $"{notDropping} must set securityContext.capabilities.drop=[\"ALL\"]",
                AddedCapabilities(["NET_BIND_SERVICE"]),
            ];
            Report("unrestricted capabilities", string.Join("; ", details.Where(detail => detail.Length > 0)));
        }

        var volumes = _spec.Items("volumes").Where(volume => ForbiddenTypes(volume).Any()).ToList();
        Report("restricted volume types", Names("volume", volumes),
            $"must not use the volume type {Quote(volumes.SelectMany(ForbiddenTypes))}");
        if (!Report("runAsNonRoot != true", PodAndContainers(context => context.Flag("runAsNonRoot") == false),
                "must not set securityContext.runAsNonRoot=false")
            && _spec.Flag("securityContext", "runAsNonRoot") is null)
        {
            ReportUnset("runAsNonRoot != true", "runAsNonRoot", "must set securityContext.runAsNonRoot=true");
        }

        if (IsRestrictedSince(23))
        {
            Report("runAsUser=0", PodAndContainers(context => context.Number("runAsUser") == 0),
                "must not set runAsUser=0");
        }

        if (IsRestrictedSince(19) && !CheckSeccompType() && _spec.Object("securityContext", "seccompProfile") is null)
        {
            ReportUnset("seccompProfile", "seccompProfile",
                "must set securityContext.seccompProfile.type to \"RuntimeDefault\" or \"Localhost\"");
        }
    }

    private void CheckAppArmor()
    {
        var fields = PodAndContainers(context => context.Text("appArmorProfile", "type") == "Unconfined");
        var hasAnnotation = (_annotations ?? []).Any(annotation =>
            annotation.Key.StartsWith(AppArmorAnnotation, StringComparison.Ordinal)
            && annotation.Value.Text() is var value and not ("" or "runtime/default")
            && !value.StartsWith("localhost/", StringComparison.Ordinal));
        Report("forbidden AppArmor profile", fields.Length == 0 && hasAnnotation ? "annotation" : fields,
            "must not set AppArmor profile type to \"Unconfined\"");
    }

    private bool CheckSeccompType() => Report("seccompProfile",
        PodAndContainers(context => context.Text("seccompProfile", "type") == "Unconfined"),
        "must not set securityContext.seccompProfile.type to \"Unconfined\"");

    private string AddedCapabilities(string[] allowed)
    {
        var containers = _containers.FindAll(container => Added(container).Any());
        return containers.Count == 0 ? "" : $"{Names("container", containers)} must not include "
            + $"{Quote(containers.SelectMany(Added))} in securityContext.capabilities.add";

        IEnumerable<string> Added(JsonObject container) =>
            container.Texts("securityContext", "capabilities", "add").Except(allowed);
    }

    // The host mounts an export as root and from its own address, so a pod could read another namespace's files.
    private bool IsMountedExport(JsonObject volume) => volume.ContainsKey("nfs") && _containers
        .SelectMany(container => container.Items("volumeMounts").Concat(container.Items("volumeDevices")))
        .Any(mount => mount.Text("name") == volume.Text("name"));

    private bool IsForbidden(JsonObject? seLinux) => seLinux.Text("user") != "" || seLinux.Text("role") != ""
        || (seLinux.Text("type") is var type and not ("" or "container_t" or "container_init_t" or "container_kvm_t")
            && !(type == "container_engine_t" && _policy.Minor >= 31));

    private static IEnumerable<long> HostPortsOf(JsonObject container) =>
        container.Items("ports").Select(port => port.Number("hostPort") ?? 0).Where(port => port != 0);

    private static IEnumerable<string> ForbiddenTypes(JsonObject volume) =>
        volume.Select(field => field.Key).Except(RestrictedVolumes);

    private static bool HasProbeHost(JsonObject container) => ((JsonObject?[])
    [
        container.Object("livenessProbe"), container.Object("readinessProbe"), container.Object("startupProbe"),
        container.Object("lifecycle", "postStart"), container.Object("lifecycle", "preStop"),
    ]).Any(handler => handler.Text("httpGet", "host") != "" || handler.Text("tcpSocket", "host") != "");

    private string Containers(Func<JsonObject?, bool> violates) =>
        Names("container", _containers.Where(container => violates(container.Object("securityContext"))));

    private string PodAndContainers(Func<JsonObject?, bool> violates) =>
        (violates(_spec.Object("securityContext")), Containers(violates)) switch
        {
            (false, var containers) => containers,
            (true, "") => "pod",
            (true, var containers) => $"pod and {containers}",
        };

    private void ReportUnset(string reason, string field, string rule)
    {
        var containers = Containers(context => context?[field] is null);
        if (containers.Length > 0) Report(reason, $"pod or {containers}", rule);
    }

    /// <param name="subject">The offending parts of the pod, or "" if the check passes.</param>
    /// <returns>Whether the check failed.</returns>
    private bool Report(string reason, string subject, string? rule = null)
    {
        if (subject.Length > 0) _violations.Add(new(reason, rule is null ? subject : $"{subject} {rule}"));
        return subject.Length > 0;
    }

    private static string Names(string noun, IEnumerable<JsonObject> items) =>
        items.Select(item => $"\"{item.Text("name")}\"").ToList() switch
        {
            [] => "",
            [var only] => $"{noun} {only}",
            var names => $"{noun}s {string.Join(", ", names)}",
        };

    private static string Quote(IEnumerable<string> values) =>
        string.Join(", ", values.Distinct().Order(StringComparer.Ordinal).Select(value => $"\"{value}\""));
}
