using System.Text.Json.Nodes;
using ControlPlane.Api.Quantities;
using ControlPlane.Cli.Runtime;
using ControlPlane.Images;
using ControlPlane.Images.Publishing;
using ControlPlane.Images.Registries;

namespace ControlPlane.Builds.Access;

/// <summary>Pushes images with the credentials of a command's user.</summary>
internal static class ImagePush
{
    /// <summary>The file in which <c>docker login</c> stores credentials.</summary>
    private static string DockerConfig => Path.Combine(
        Environment.GetEnvironmentVariable("DOCKER_CONFIG") is { Length: > 0 } directory ? directory
            : Path.Combine(Environment.GetFolderPath(Environment.SpecialFolder.UserProfile), ".docker"),
        "config.json");

    /// <summary>Returns a publisher for the server's architecture: an arm64 laptop often deploys to amd64.</summary>
    public static async Task<ImagePublisher> NewPublisherAsync(
        Cluster cluster, RegistryAddresses registries, Terminal terminal, CancellationToken stop)
    {
        var version = await cluster.Connection.FetchAsync(HttpMethod.Get, "/version", cancellationToken: stop);
        var architecture = JsonNode.Parse(version).Text("platform").Split('/')[^1];

        // The lowest level of amd64 that an image has is chosen. Only a node knows whether it can run that.
        var target = new ImagePlatform("linux", architecture, architecture == "amd64" ? "v4" : null);
        return new(cluster.Connection, registries, DockerConfig, target);
    }

    /// <summary>Pushes with a progress bar, and prints the result.</summary>
    public static async Task PushAsync(
        ImagePublisher publisher, PreparedImage image, ImageReference target, Terminal terminal, CancellationToken stop)
    {
        var bytes = await ProgressIndicator.ShowAsync(
            terminal, "pushing", publisher.PushAsync(image, target, stop), bytes: () => publisher.Progress);
        terminal.Out.WriteLine($"Pushed {target} ({ByteSize.Format(bytes)} uploaded)");
    }

    /// <param name="flag">The value of <c>--registries</c>, or null for that of its variable.</param>
    public static RegistryAddresses ParseMirrors(string? flag)
    {
        try
        {
            return RegistryAddresses.Parse(flag ?? Environment.GetEnvironmentVariable("CONTROLPLANE_REGISTRIES") ?? "");
        }
        catch (FormatException wrong)
        {
            throw new InputException($"--registries: {wrong.Message}");
        }
    }

    /// <exception cref="InputException">The name is invalid.</exception>
    public static ImageReference ParseName(string flag, string text)
    {
        try
        {
            return ImageReference.Parse(text);
        }
        catch (FormatException wrong)
        {
            throw new InputException($"{flag}: {wrong.Message}");
        }
    }
}
