using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Databases.Engines;
using ControlPlane.Images;

namespace ControlPlane.Databases.Objects;

/// <summary>The image that has sorted PostgreSQL's indexes, which a restart must not change unnoticed.</summary>
/// <param name="pod">The one that serves the app.</param>
internal sealed class RunningImage(Pod pod)
{
    private static string Container => DatabaseEngine.Postgres.Name;

    /// <summary>Whether a StatefulSet names the pod's image, with or without its digest.</summary>
    public bool IsNamedBy(JsonObject set)
    {
        var wanted = MemberTemplate.ContainerOf(set).Text("image");
        var running = pod.Spec.Containers.FirstOrDefault(one => one.Name == Container)?.Image;
        return wanted == running || wanted == running?.Split('@')[0];
    }

    /// <summary>Adds the running digest to a StatefulSet that names the same tag, because tags move.</summary>
    public void Pin(JsonObject set)
    {
        var container = MemberTemplate.ContainerOf(set);
        var wanted = container.Text("image");
        if (wanted.Contains('@') || !IsNamedBy(set)) return;

        // For an imported image, containerd reports an ID that cannot be pulled.
        var name = ImageReference.Parse(wanted);
        var id = pod.Status.ContainerStatuses.FirstOrDefault(one => one.Name == Container)?.ImageID;
        if (id?.Split('@') is [var repository, var digest] && repository == $"{name.Registry}/{name.Repository}")
        {
            container["image"] = $"{wanted}@{digest}";
        }
    }
}
