using System.Text;
using ControlPlane.Agent.Pods.Environments;
using ControlPlane.Api.Kinds.Pods;

namespace ControlPlane.Agent.Volumes;

/// <summary>
/// Computes the token files of projected volumes, and provides the default token, whether or not the pod's spec shows
/// its volume (ADR 87).
/// </summary>
internal static class TokenVolumes
{
    public const string MountPath = DefaultTokenVolume.MountPath;

    private const UnixFileMode OwnerOnly = UnixFileMode.UserRead | UnixFileMode.UserWrite;

    /// <summary>The default volume. No pod can declare its name, which is not a DNS label.</summary>
    public static readonly Volume Default = new()
    {
        Name = "kube-api-access.default",
        Projected = new()
        {
            Sources =
            [
                new() { ServiceAccountToken = new("token", ExpirationSeconds: DefaultTokenVolume.ExpirationSeconds) },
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

    /// <summary>
    /// Removes the mount that admission added, so that <see cref="Default"/> takes its place. That volume needs no
    /// ConfigMap, and is optional for a host process.
    /// </summary>
    public static Container WithoutAdmittedMount(Pod pod, Container container)
    {
        if (!pod.Spec.Volumes.Any(DefaultTokenVolume.IsUnchanged)) return container;
        var without = container with
        {
            VolumeMounts = container.VolumeMounts.RemoveAll(mount =>
                mount is { Name: DefaultTokenVolume.Name, MountPath: MountPath, SubPath: null, SubPathExpr: null }),
        };
        return IsWantedBy(pod, without) ? without : container;
    }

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
        var files = new List<KeyValuePair<string, VolumeFile>>();
        var refreshAt = DateTimeOffset.MaxValue;
        if (tokens is null || volume.Projected is not { } projected) return (files, refreshAt);
        var mode = (UnixFileMode)((projected.DefaultMode ?? ProjectedFiles.DefaultMode) & 0x1ff);
        if (ReferenceEquals(volume, Default)) files.Add(new("ca.crt", new VolumeFile(tokens.CaCertificate, mode)));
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
                new VolumeFile(Encoding.UTF8.GetBytes(token.Value), isPrivate ? OwnerOnly : mode) { Owner = owner }));
        }

        return (files, refreshAt);
    }

    private static bool HidesDefault(Pod pod, VolumeMount mount) => DefaultTokenVolume.IsHiddenBy(mount.MountPath,
        mount.ReadOnly == true || pod.Spec.Volumes.Any(volume => volume.Name == mount.Name
            && (ProjectedFiles.IsProjected(volume) || volume.PersistentVolumeClaim?.ReadOnly == true)));

    private static long? CommonUserOf(Pod pod) => pod.Spec.InitContainers.Concat(pod.Spec.Containers)
        .Select(container => container.SecurityContext?.RunAsUser ?? pod.Spec.SecurityContext?.RunAsUser)
        .Distinct().ToList() is [var user] ? user : null;
}
