using System.Globalization;
using System.Text.Json.Nodes;
using ControlPlane.Agent.Linux;
using ControlPlane.Agent.Pods;
using ControlPlane.Agent.Pods.Environments;
using ControlPlane.Agent.Runtimes.Containers;
using ControlPlane.Agent.Runtimes.Processes;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Images;

namespace ControlPlane.Agent.Runtimes.Cri;

/// <summary>Translates pods and containers into CRI configurations. Pure.</summary>
/// <param name="data">The absolute path of the agent's data directory.</param>
internal sealed class CriConfigs(string data)
{
    /// <summary>
    /// The labels that identify this agent's sandboxes and containers, since containerd may have other clients.
    /// </summary>
    public Dictionary<string, string> Labels { get; } = new() { ["controlplane.dev/agent"] = data };

    /// <summary>
    /// Returns the cgroup parent for a runtime handler's sandboxes: a slice for runc's systemd driver, otherwise empty
    /// for containerd's default.
    /// </summary>
    /// <param name="configuration">The JSON of containerd's CRI configuration.</param>
    /// <param name="handler">The runtime handler, or empty for the default.</param>
    public static string CgroupParentOf(string configuration, string handler)
    {
        var settings = JsonNode.Parse(configuration).At("containerd");
        var name = handler.Length > 0 ? handler : settings.Text("defaultRuntimeName");
        return settings.Flag("runtimes", name, "options", "SystemdCgroup") == true ? "/controlplane.slice" : "";
    }

    public SandboxConfig SandboxOf(Pod pod, string cgroupParent) => new()
    {
        Metadata = new() { Name = pod.Metadata.Name, Namespace = pod.Metadata.Namespace, Uid = pod.Metadata.Uid },
        Hostname = pod.Spec.HostNetwork == true ? "" : EtcFiles.HostNameOf(pod),
        LogDirectory = data,
        Labels = { Labels },
        Linux = new()
        {
            CgroupParent = cgroupParent,
            Sysctls =
            {
                PodNamespaces.SysctlsOf(pod, hasOwnNetwork: pod.Spec.HostNetwork != true)
                    .ToDictionary(sysctl => sysctl.DottedName, sysctl => sysctl.Value),
            },
            Security = new()
            {
                Namespaces = NamespacesOf(pod, null),
                Privileged = pod.Spec.InitContainers.Concat(pod.Spec.Containers)
                    .Any(container => container.SecurityContext?.Privileged == true),
            },
        },
    };

    /// <param name="target">The ID of the container whose PID namespace to join, or null.</param>
    /// <exception cref="ConfigurationMissingException">The <c>securityContext</c> cannot be satisfied.</exception>
    public RunConfig ContainerOf(Pod pod, Container container, int attempt, StoredImage image,
        Dictionary<string, string> environment, IEnumerable<BindMount> mounts, string? target, int oomScore)
    {
        // Omit the default PATH: containerd adds the image's variables, and the image's PATH must win.
        var variables = environment.Where(pair => pair is not { Key: "PATH", Value: ContainerEnvironment.DefaultPath });
        var stem = new PodDirectory(data, pod.Metadata.Uid).Stem(container.Name, attempt);
        var byIsDevice = mounts.ToLookup(mount => mount.DevicePermissions is not null);
        return new()
        {
            Metadata = new() { Name = container.Name, Attempt = (uint)attempt },
            Image = new() { Text = image.Digest },
            Command = { VariableExpansion.ExpandAll(container.Command, environment) },
            Args = { VariableExpansion.ExpandAll(container.Args, environment) },
            WorkingDirectory = container.WorkingDir ?? "",
            Variables = { variables.Select(pair => new RunVariable { Name = pair.Key, Value = pair.Value }) },
            Mounts = { byIsDevice[false].Select(MountOf) },
            Devices = { byIsDevice[true].Select(DeviceOf) },
            Labels = { Labels },
            LogPath = Path.GetRelativePath(data, CriLog.PathOf(stem)),
            Stdin = container.Stdin == true,
            StdinOnce = container.StdinOnce == true,
            Tty = container.Tty == true,
            Linux = new()
            {
                Limits = LimitsOf(pod, container, oomScore),
                Security = SecurityOf(pod, container, image, target),
            },
        };
    }

    private static RunDevice DeviceOf(BindMount mount) =>
        new() { Source = mount.Source, Target = mount.Target, Permissions = mount.DevicePermissions };

    private static RunMount MountOf(BindMount mount) => new()
    {
        Source = mount.Source,
        Target = mount.Target,
        ReadOnly = mount.IsReadOnly,
        Propagation = (int)mount.Propagation,
    };

    private static CriNamespaces NamespacesOf(Pod pod, string? target) => new()
    {
        Network = pod.Spec.HostNetwork == true ? Sharing.Node : Sharing.Pod,
        Ipc = pod.Spec.HostIPC == true ? Sharing.Node : Sharing.Pod,
        Pid = pod.Spec switch
        {
            { HostPID: true } => Sharing.Node,
            _ when target is not null => Sharing.Target,
            { ShareProcessNamespace: true } => Sharing.Pod,
            _ => Sharing.Container,
        },
        TargetId = target ?? "",
    };

    public static RunLimits LimitsOf(Pod pod, Container container, int oomScore)
    {
        var limits = ContainerResources.LimitsOf(pod, container);
        var result = new RunLimits
        {
            MemoryBytes = limits.MemoryBytes,
            CpuPeriod = CgroupLimits.PeriodMicroseconds,
            CpuQuota = limits.CpuQuotaMicroseconds,
            CpuShares = limits.CpuShares,
            OomScore = oomScore,
        };
        if (ControlGroup.V1Hierarchies.Count > 0) return result;

        // runc rejects the first on cgroup v1, and the second where v1 lacks swap accounting.
        result.CgroupV2Files["memory.oom.group"] = "1";
        result.MemoryAndSwapBytes = limits.MemoryBytes;
        return result;
    }

    // CRI has a field for a user's name, but none for a group's.
    private static long? GroupIdOf(string? group)
    {
        if (string.IsNullOrEmpty(group)) return null;
        if (group == "root") return 0;
        if (int.TryParse(group, NumberStyles.None, CultureInfo.InvariantCulture, out var id)) return id;
        throw new ConfigurationMissingException($"{AgentAnnotations.RunAsUser} names the group {group}, but on "
            + "containerd a group must be numeric; set runAsGroup");
    }

    private static RunSecurity SecurityOf(Pod pod, Container container, StoredImage image, string? target)
    {
        var own = container.SecurityContext;
        var shared = pod.Spec.SecurityContext;
        var security = NativeContainers.SecurityOf(pod, container);
        var isOverridden = (own?.RunAsUser ?? shared?.RunAsUser) is not null;
        var annotated = isOverridden ? null : AgentAnnotations.UserOf(pod, container)?.Split(':', 2);
        var name = (annotated?[0] ?? image.Program.User) is [_, ..] named ? named : "0";
        var group = own?.RunAsGroup ?? shared?.RunAsGroup ?? GroupIdOf(annotated?.ElementAtOrDefault(1));
        var user = own?.RunAsUser ?? shared?.RunAsUser
            ?? (int.TryParse(name, NumberStyles.None, CultureInfo.InvariantCulture, out var number) ? number : null);
        RunAs.RequireAllowed(pod, container, user);
        return new()
        {
            User = user is null ? null : new() { Value = user.Value },
            UserName = user is null ? name : "",
            Group = group is null ? null : new() { Value = group.Value },
            Groups = { RunAs.GroupsOf(pod).Select(other => (long)other) },
            Capabilities = new() { Drop = { "ALL" }, Add = { security.CapabilityNames } },
            Privileged = security.IsPrivileged,
            NoNewPrivileges = !security.AllowsPrivilegeEscalation,
            Seccomp = new() { IsUnconfined = !security.HasSeccompFilter },
            ReadOnlyRoot = own?.ReadOnlyRootFilesystem == true,
            MaskedPaths = { ProtectedPaths.MaskedFiles, ProtectedPaths.MaskedDirectories },
            ReadOnlyPaths = { ProtectedPaths.ReadOnly },
            Namespaces = NamespacesOf(pod, target),
        };
    }
}
