using System.Globalization;
using ControlPlane.Agent.Containers;
using ControlPlane.Agent.Environments;
using ControlPlane.Agent.Images;
using ControlPlane.Agent.Linux;
using ControlPlane.Agent.Processes;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Quantities;

namespace ControlPlane.Agent.Oci;

/// <summary>Says pods and containers in the words of CRI. Pure.</summary>
/// <param name="data">The agent's folder, absolute.</param>
internal sealed class CriConfigs(string data)
{
    /// <summary>They mark what belongs to this agent: containerd may serve others too.</summary>
    public Dictionary<string, string> Labels { get; } = new() { ["controlplane.dev/agent"] = data };

    public SandboxConfig SandboxOf(Pod pod) => new()
    {
        Metadata = new() { Name = pod.Metadata.Name, Namespace = pod.Metadata.Namespace, Uid = pod.Metadata.Uid },
        Hostname = pod.Spec.HostNetwork == true ? "" : NameFiles.HostNameOf(pod),
        LogDirectory = data,
        Labels = { Labels },
        Linux = new()
        {
            Security = new()
            {
                Namespaces = NamespacesOf(pod, null),
                Privileged = pod.Spec.InitContainers.Concat(pod.Spec.Containers)
                    .Any(container => container.SecurityContext?.Privileged == true),
            },
        },
    };

    /// <param name="target">The id of the container whose processes it sees. Null: none.</param>
    /// <exception cref="ConfigurationMissingException">Its <c>securityContext</c> cannot be kept.</exception>
    public RunConfig RunOf(Pod pod, Container container, int attempt, StoredImage image,
        Dictionary<string, string> environment, IEnumerable<BindMount> mounts, string? target)
    {
        // containerd adds the image's variables, and its PATH must win over our default.
        var variables = environment.Where(pair => pair is not { Key: "PATH", Value: ContainerEnvironment.DefaultPath });
        var stem = new PodDirectory(data, pod.Metadata.Uid).Stem(container.Name, attempt);
        return new()
        {
            Metadata = new() { Name = container.Name, Attempt = (uint)attempt },
            Image = new() { Text = image.Digest },
            Command = { container.Command.Select(word => VariableExpansion.Expand(word, environment)) },
            Args = { container.Args.Select(word => VariableExpansion.Expand(word, environment)) },
            WorkingDirectory = container.WorkingDir ?? "",
            Variables = { variables.Select(pair => new RunVariable { Name = pair.Key, Value = pair.Value }) },
            Mounts = { mounts.Select(MountOf) },
            Labels = { Labels },
            LogPath = Path.GetRelativePath(data, CriLog.PathOf(stem)),
            Stdin = container.Stdin == true,
            StdinOnce = container.StdinOnce == true,
            Tty = container.Tty == true,
            Linux = new() { Limits = LimitsOf(container), Security = SecurityOf(pod, container, image, target) },
        };
    }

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
        Pid = target is not null ? Sharing.Target
            : pod.Spec.ShareProcessNamespace == true ? Sharing.Pod : Sharing.Container,
        TargetId = target ?? "",
    };

    private static RunLimits LimitsOf(Container container)
    {
        Quantity Limit(string name) => Quantity.Parse(container.Resources?.Limits?.GetValueOrDefault(name) ?? "0");
        return new()
        {
            MemoryBytes = Limit("memory").Value,
            CpuPeriod = ControlGroup.PeriodMicroseconds,
            CpuQuota = Limit("cpu").IsZero ? 0 : ControlGroup.QuotaMicroseconds(Limit("cpu")),
        };
    }

    private static RunSecurity SecurityOf(Pod pod, Container container, StoredImage image, string? target)
    {
        var (own, shared) = (container.SecurityContext, pod.Spec.SecurityContext);
        var rights = ImageContainers.RightsOf(pod, container);
        var name = image.Program.User is { Length: > 0 } named ? named : "0";
        var user = own?.RunAsUser ?? shared?.RunAsUser
            ?? (int.TryParse(name, NumberStyles.None, CultureInfo.InvariantCulture, out var number) ? number : null);
        RunAs.RequireAllowed(pod, container, user);
        return new()
        {
            User = user is null ? null : new() { Value = user.Value },
            UserName = user is null ? name : "",
            Group = (own?.RunAsGroup ?? shared?.RunAsGroup) is { } group ? new() { Value = group } : null,
            Groups = { RunAs.GroupsOf(pod).Select(other => (long)other) },
            Capabilities = new() { Drop = { "ALL" }, Add = { rights.CapabilityNames } },
            Privileged = rights.IsPrivileged,
            NoNewPrivileges = !rights.MayEscalate,
            Seccomp = new() { IsUnconfined = !rights.IsFiltered },
            ReadOnlyRoot = own?.ReadOnlyRootFilesystem == true,
            MaskedPaths = { MachinePaths.HiddenFiles, MachinePaths.HiddenFolders },
            ReadOnlyPaths = { MachinePaths.ReadOnly },
            Namespaces = NamespacesOf(pod, target),
        };
    }
}
