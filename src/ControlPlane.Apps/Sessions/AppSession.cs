using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.ImageTags;
using ControlPlane.Apps.Following;
using ControlPlane.Apps.Releases;
using ControlPlane.Apps.Rollouts;
using ControlPlane.Apps.Versions;
using ControlPlane.Cli.Runtime;
using ControlPlane.Images;
using ControlPlane.Images.Registries;

namespace ControlPlane.Apps.Sessions;

/// <summary>A command's access to one app.</summary>
internal sealed record AppSession(Cluster Cluster, AppStore Store, Terminal Terminal, TimeSpan Timeout)
{
    /// <summary>The value of <c>--registries</c>, if the command has that flag.</summary>
    public string? Registries { get; init; }

    /// <summary>Prints the first line of a command that makes a release, so that a wrong namespace is seen.</summary>
    public void NameTarget() => Terminal.Out.WriteLine($"App {Store.Name} in namespace {Store.Namespace}");

    public async Task<AppReleaser> ReleaserAsync(CancellationToken stop) => new(await ContextAsync(stop));

    public async Task<ReleaseContext> ContextAsync(CancellationToken stop)
    {
        // Only the server knows the user's name, which the release and its lock record.
        var user = await UserOfAsync(Cluster, stop);
        return new(Store, Cluster.Logs, user, Terminal.Out, Terminal.Error, Timeout)
        {
            Requester = new ForwardedRequest(Cluster.Connection).SendAsync,
            Tools = new PodTools(this),
        };
    }

    public static async Task<string> UserOfAsync(Cluster cluster, CancellationToken stop)
    {
        var review = await cluster.Connection.FetchAsync(HttpMethod.Post,
            "/apis/authentication.k8s.io/v1/selfsubjectreviews",
            """{"apiVersion": "authentication.k8s.io/v1", "kind": "SelfSubjectReview"}"""u8.ToArray(),
            cancellationToken: stop);
        return JsonNode.Parse(review).Text("status", "userInfo", "username");
    }

    /// <summary>Copies an image of the cluster's registry to this app's repository.</summary>
    /// <param name="tag">Null to push by digest.</param>
    /// <returns>The copy, or the image itself if it is in another registry or repository than an app's.</returns>
    public async Task<string> CopyImageAsync(AppVersion source, string? tag, CancellationToken stop)
    {
        var from = ImagePush.ParseName("the release's image", source.Image);

        // A user who can write a release must not get the caller to copy the image of a third namespace.
        if (from.Registry != ImageTag.RegistryHost || from.Repository != $"{source.Namespace}/{source.Name}")
        {
            return source.Image;
        }

        using var publisher =
            await ImagePush.NewPublisherAsync(Cluster, RegistryAddresses.Default, Terminal, stop);
        var image = await publisher.ResolveAsync(from, stop);
        var to = new ImageReference(
            from.Registry, $"{Store.Namespace}/{Store.Name}", tag, tag is null ? image.Digest : null);
        await publisher.PushAsync(image, to, stop);
        return to.ToString();
    }

    /// <summary>Moves the tag <c>latest</c> to the current release, and prints the URL.</summary>
    public async Task AnnounceAsync(AppRelease release, CancellationToken stop)
    {
        // Read again, because the lock is released and a later release may already be the current one.
        await CopyImageAsync((await Store.CurrentAsync(stop)).Version, "latest", stop);
        if (release.Version.HasWeb) await AppUrl.PrintAsync(this, release, stop);
        else Terminal.Out.WriteLine("Deployed. The app has no web process, and so no URL.");
    }
}
