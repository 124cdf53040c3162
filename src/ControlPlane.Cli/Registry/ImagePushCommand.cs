using System.CommandLine;
using ControlPlane.Api.Kinds.ImageTags;
using ControlPlane.Builds.Access;
using ControlPlane.Cli.Runtime;
using ControlPlane.Images;
using ControlPlane.Images.Publishing;
using ControlPlane.Images.Registries;

namespace ControlPlane.Cli.Registry;

/// <summary><c>controlplane image push</c>: uploads an archive's images to the cluster's registry.</summary>
internal static class ImagePushCommand
{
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
                throw new UserException($"{path} does not exist; create it with: docker save NAME:TAG -o FILE");
            }

            using var cluster = options.Connect(parsed, terminal);
            ImageReference Qualify(string text) => ImagePush.ParseName(name.Name,
                text.StartsWith($"{ImageTag.RegistryHost}/") ? text
                    : $"{ImageTag.RegistryHost}/{cluster.Namespace}/{text}");
            var given = parsed.GetValue(name) is { } chosen ? Qualify(chosen) : null;
            using var publisher = await ImagePush.NewPublisherAsync(cluster, RegistryAddresses.Default, terminal, stop);
            var images = await ProgressIndicator.ShowAsync(terminal, "reading", publisher.ReadArchiveAsync(path, stop));
            IEnumerable<ImageReference> TargetsOf(PreparedImage image)
            {
                if (given is not null) return [given];
                if (image.Names.IsEmpty)
                {
                    throw new InputException($"an image in {path} has no name: set one with --name");
                }

                return image.Names.Select(own => Qualify($"{own.Repository.Split('/')[^1]}:{own.Tag ?? "latest"}"));
            }

            var targets = images.SelectMany(TargetsOf, (image, target) => (image, target))
                .ToLookup(pair => pair.target, pair => pair.image);
            if (targets.Count == 0) throw new UserException($"{path} contains no image");
            if (targets.FirstOrDefault(same => same.DistinctBy(image => image.Digest).Count() > 1) is { } clash)
            {
                throw new InputException($"several images in {path} would become {clash.Key}: save each separately");
            }

            foreach (var target in targets)
            {
                await ImagePush.PushAsync(publisher, target.First(), target.Key, terminal, stop);
            }

            return ExitCode.Success;
        });
        return push;
    }
}
