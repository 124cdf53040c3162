using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.Apps;
using ControlPlane.Api.Kinds.ImageTags;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Apps.Releases;
using ControlPlane.Apps.Requests;
using ControlPlane.Apps.Versions;
using ControlPlane.Builds.Access;
using ControlPlane.Cli.Runtime;
using ControlPlane.Client.Http;
using ControlPlane.Images;
using ControlPlane.Images.Registries;

namespace ControlPlane.Cli.Apps.Sessions;

/// <summary>A command's access to one app.</summary>
internal sealed record AppSession(Cluster Cluster, AppStore Store, Terminal Terminal, TimeSpan Timeout)
{
    /// <summary>The value of <c>--registries</c>, if the command has that flag.</summary>
    public string? Registries { get; init; }

    /// <summary>Prints the first line of a command that makes a release, so that a wrong namespace is seen.</summary>
    public void NameTarget() => Terminal.Out.WriteLine($"App {Store.Name} in namespace {Store.Namespace}");

    private LogHistoryClient History => new(Cluster.Connection);

    public AppRequests NewRequests() =>
        new(Store, new ReleaseReport(Store, History, Terminal.Out, Terminal.Error), Timeout);

    /// <summary>Returns the last lines of a container, each indented.</summary>
    public async Task<List<string>> LogOfAsync(Pod? pod, string container, CancellationToken stop) =>
        pod is null or { Status.Phase: PodPhase.Pending } ? []
            : await PodLogTail.ReadAsync(History, Store.Namespace, pod.Metadata.Name, container, true, stop);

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
    public async Task AnnounceAsync(AppOperation result, CancellationToken stop)
    {
        // A later release may already be the current one.
        var releases = await Store.ReleasesAsync(stop);
        var current = releases.LastOrDefault() ?? throw Store.NoRelease();
        await CopyImageAsync(current.Version, "latest", stop);
        var release = releases.Find(one => one.Number == result.Release?.Number) ?? current;
        if (release.Version.HasWeb) await AppUrl.PrintAsync(this, release, stop);
        else Terminal.Out.WriteLine("Deployed. The app has no web process, and so no URL.");
    }
}
