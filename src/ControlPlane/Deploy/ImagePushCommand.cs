using System.CommandLine;
using System.Text.Json.Nodes;
using ControlPlane.Api.Documents;
using ControlPlane.Api.Kinds.ImageTags;
using ControlPlane.Api.Quantities;
using ControlPlane.Cli;
using ControlPlane.Commands;
using ControlPlane.Images;
using ControlPlane.Images.Publishing;
using ControlPlane.Images.Registries;
using ControlPlane.Tooling.Messages;

namespace ControlPlane.Deploy;

/// <summary><c>controlplane image push</c>: uploads an archive's images to the cluster's registry.</summary>
internal static class ImagePushCommand
{
    /// <summary>The file in which <c>docker login</c> stores credentials.</summary>
    private static string DockerConfig => Path.Combine(
        Environment.GetEnvironmentVariable("DOCKER_CONFIG") is { Length: > 0 } directory ? directory
            : Path.Combine(Environment.GetFolderPath(Environment.SpecialFolder.UserProfile), ".docker"),
        "config.json");

    public static Command Create(Terminal terminal)
    {
        var archive = new Argument<string>("archive")
        {
            Description = "An archive from `docker save`, or an OCI layout as an archive or a directory. "
                + "Archives may be compressed; - is standard input.",
        };
        var name = new Option<string?>("--name")
        {
            Description = "Name within the namespace (default: the last part of the name in the archive).",
            HelpName = "NAME:TAG",
        };
        var push = new CommandWithExamples("push", "Push images from a file to the cluster's registry.", """
            docker save web:1 | controlplane image push -     # as controlplane.internal/default/web:1
            controlplane image push web.tar -n shop --name frontend:v2
            """) { archive, name };
        var options = ClusterOptions.AddTo(push);
        push.SetAction(async (parsed, stop) =>
        {
            var path = parsed.GetValue(archive)!;
            if (path != "-" && !Path.Exists(path))
            {
                throw new CommandException($"{path} does not exist; create it with: docker save NAME:TAG -o FILE");
            }

            using var cluster = options.Connect(parsed, terminal);
            ImageReference Qualify(string text) => ParseName(name.Name, text.StartsWith($"{ImageTag.RegistryHost}/")
                ? text
                : $"{ImageTag.RegistryHost}/{cluster.Namespace}/{text}");
            var given = parsed.GetValue(name) is { } chosen ? Qualify(chosen) : null;
            using var publisher = await NewPublisherAsync(cluster, RegistryAddresses.Default, terminal, stop);
            var images = await ProgressIndicator.ShowAsync(terminal, "reading", publisher.ReadArchiveAsync(path, stop));
            IEnumerable<ImageReference> TargetsOf(PreparedImage image)
            {
                if (given is not null) return [given];
                if (image.Names.IsEmpty)
                {
                    throw new UsageException($"an image in {path} has no name: set one with --name");
                }

                return image.Names.Select(own => Qualify($"{own.Repository.Split('/')[^1]}:{own.Tag ?? "latest"}"));
            }

            var targets = images.SelectMany(TargetsOf, (image, target) => (image, target))
                .ToLookup(pair => pair.target, pair => pair.image);
            if (targets.Count == 0) throw new CommandException($"{path} contains no image");
            if (targets.FirstOrDefault(same => same.DistinctBy(image => image.Digest).Count() > 1) is { } clash)
            {
                throw new UsageException($"several images in {path} would become {clash.Key}: save each separately");
            }

            foreach (var target in targets) await PushAsync(publisher, target.First(), target.Key, terminal, stop);
            return ExitCode.Success;
        });
        return push;
    }

    /// <summary>
    /// Returns a publisher for this host's architecture, or for the server's if this host cannot be a node: an arm64
    /// Mac often deploys to amd64.
    /// </summary>
    public static async Task<ImagePublisher> NewPublisherAsync(
        Cluster cluster, RegistryAddresses registries, Terminal terminal, CancellationToken stop)
    {
        var version = terminal.IsLinux ? null
            : JsonNode.Parse(await cluster.Connection.FetchAsync(HttpMethod.Get, "/version", cancellationToken: stop));
        return new(cluster.Connection, registries, DockerConfig)
        {
            Target = version.Text("platform").Split('/') is [var os, var cpu] ? new(os, cpu) : ImagePlatform.OfHost,
        };
    }

    /// <summary>Pushes with a progress bar, and prints the result.</summary>
    public static async Task PushAsync(
        ImagePublisher publisher, PreparedImage image, ImageReference target, Terminal terminal, CancellationToken stop)
    {
        var bytes = await ProgressIndicator.ShowAsync(
            terminal, "pushing", publisher.PushAsync(image, target, stop), bytes: () => publisher.Progress);
        terminal.Out.WriteLine($"Pushed {target} ({ByteSize.Format(bytes)} uploaded)");
    }

    /// <exception cref="UsageException">The name is invalid.</exception>
    public static ImageReference ParseName(string flag, string text)
    {
        try
        {
            return ImageReference.Parse(text);
        }
        catch (FormatException wrong)
        {
            throw new UsageException($"{flag}: {wrong.Message}");
        }
    }
}
