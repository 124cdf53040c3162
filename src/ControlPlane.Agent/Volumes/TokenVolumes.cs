using System.Text;
using ControlPlane.Agent.Linux;
using ControlPlane.Agent.Pods.Environments;
using ControlPlane.Api.Kinds.Pods;

namespace ControlPlane.Agent.Volumes;

/// <summary>
/// Computes the token files of projected volumes, and adds the default token volume to pods. Kubernetes stores that
/// volume in every pod; here only the agent knows it (ADR 87).
/// </summary>
internal static class TokenVolumes
{
    public const string MountPath = "/var/run/secrets/kubernetes.io/serviceaccount";

    private const UnixFileMode OwnerOnly = UnixFileMode.UserRead | UnixFileMode.UserWrite;

    /// <summary>The default volume. No pod can declare its name, which is not a DNS label.</summary>
    public static readonly Volume Default = new()
    {
        Name = "kube-api-access.default",
        Projected = new()
        {
            Sources =
            [
                new() { ServiceAccountToken = new("token", ExpirationSeconds: 3607) },
                new()
                {
                    DownwardAPI = new()
                    {
                        Items = [new() { Path = "namespace", FieldRef = new("v1", "metadata.namespace") }],
                    },
                },
            ],
        },
    };

    /// <summary>Returns whether a container gets the default volume.</summary>
    public static bool IsWantedBy(Pod pod, Container container) => pod.Spec.AutomountServiceAccountToken != false
        && !pod.Spec.EphemeralContainers.Any(ephemeral => ephemeral.Name == container.Name)
        && !container.VolumeMounts.Any(mount => HidesDefault(pod, mount));

    /// <summary>Returns copies of a pod and one of its containers that have the default volume.</summary>
    public static (Pod, Container) AddDefault(Pod pod, Container container) =>
        (pod with { Spec = pod.Spec with { Volumes = pod.Spec.Volumes.Add(Default) } }, container with
        {
            VolumeMounts = container.VolumeMounts.Add(new() { Name = Default.Name, MountPath = MountPath }),
        });

    /// <summary>Returns a volume's files that come from <see cref="PodTokens"/>, and when they next change.</summary>
    /// <param name="tokens">Null if the agent cannot request tokens.</param>
    /// <exception cref="SourceUnavailableException">The API is unavailable, and the pod has not started.</exception>
    public static async Task<(List<KeyValuePair<string, VolumeFile>> Files, DateTimeOffset RefreshAt)> FilesOfAsync(
        Pod pod, Volume volume, PodTokens? tokens, CancellationToken cancellationToken)
    {
        var (files, refreshAt) = (new List<KeyValuePair<string, VolumeFile>>(), DateTimeOffset.MaxValue);
        if (tokens is null || volume.Projected is not { } projected) return (files, refreshAt);
        var mode = (UnixFileMode)((projected.DefaultMode ?? ProjectedFiles.DefaultMode) & 0x1ff);
        if (ReferenceEquals(volume, Default)) files.Add(new("ca.crt", new(tokens.CaCertificate, mode)));
        foreach (var projection in projected.Sources.Select(source => source.ServiceAccountToken))
        {
            if (projection is null) continue;
            var token = await tokens.GetAsync(pod, projection, cancellationToken);
            if (token.RefreshAt < refreshAt) refreshAt = token.RefreshAt;
            if (token.Value is null) continue;

            // As with the kubelet, a token is private if it is known who must read it.
            var owner = CommonUserOf(pod);
            var isPrivate = owner is not null || pod.Spec.SecurityContext?.FsGroup is not null;
            files.Add(new(projection.Path,
                new(Encoding.UTF8.GetBytes(token.Value), isPrivate ? OwnerOnly : mode) { Owner = owner }));
        }

        return (files, refreshAt);
    }

    // Either the pod mounts its own volume there, or the mount point cannot be created.
    private static bool HidesDefault(Pod pod, VolumeMount mount)
    {
        var target = Path.TrimEndingDirectorySeparator(Path.GetFullPath(mount.MountPath, "/"));
        if (target.StartsWith("/run", StringComparison.Ordinal)) target = "/var" + target;
        return target == MountPath || (MountTable.Contains(target, MountPath) && (mount.ReadOnly == true
            || pod.Spec.Volumes.Any(volume => volume.Name == mount.Name
                && (ProjectedFiles.IsProjected(volume) || volume.PersistentVolumeClaim?.ReadOnly == true))));
    }

    private static long? CommonUserOf(Pod pod) => pod.Spec.InitContainers.Concat(pod.Spec.Containers)
        .Select(container => container.SecurityContext?.RunAsUser ?? pod.Spec.SecurityContext?.RunAsUser)
        .Distinct().ToList() is [var user] ? user : null;
}
