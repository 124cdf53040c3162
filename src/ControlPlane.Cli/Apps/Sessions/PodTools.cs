using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.ImageTags;
using ControlPlane.Builds.Access;
using ControlPlane.Images;
using ControlPlane.Images.Publishing;

namespace ControlPlane.Cli.Apps.Sessions;

/// <summary>Runs trial pods, and extends images with their output. Standard error goes to the user.</summary>
internal sealed class PodTools(AppSession app)
{
    private readonly OneOffPod _pods = new(app.Cluster, app.Store, app.Terminal, app.Timeout);

    /// <summary>Runs a command in a temporary pod, and returns its exit code.</summary>
    public Task<int> RunAsync(JsonObject pod, string[] command, Stream output, CancellationToken stop) =>
        _pods.RunAsync(pod, command, () => Stream.Null, output, stop);

    /// <summary>Pushes an image with one more layer in <c>/app</c>, and returns its name with the digest.</summary>
    /// <param name="repository">Within the app's namespace.</param>
    /// <param name="build">Gets the base image by digest, and writes the layer as a tar archive.</param>
    public async Task<string> ExtendAsync(
        string image, string repository, Func<string, Stream, Task> build, CancellationToken stop)
    {
        // Whoever can write a release must not get the caller to copy the image of another team.
        var name = ImagePush.ParseName("image", image);
        if (name.Registry == ImageTag.RegistryHost && name.Repository.Split('/')[0] != app.Store.Namespace)
        {
            throw new UserException($"{image} is of another namespace; push it to {app.Store.Namespace}");
        }

        var mirrors = ImagePush.ParseMirrors(app.Registries);
        using var publisher = await ImagePush.NewPublisherAsync(app.Cluster, mirrors, app.Terminal, stop);
        var basis = await publisher.ResolveAsync(name, stop);
        var pinned = await PushAsync(basis);
        var layer = await publisher.PackAsync(output => build(pinned, output), stop);
        return await PushAsync(basis.With(layer));

        async Task<string> PushAsync(PreparedImage one)
        {
            var target = new ImageReference(
                ImageTag.RegistryHost, $"{app.Store.Namespace}/{repository}", null, one.Digest);
            await ImagePush.PushAsync(publisher, one, target, app.Terminal, stop);
            return $"{target}";
        }
    }
}
