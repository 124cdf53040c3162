using System.Text.Json.Nodes;
using System.Text.RegularExpressions;
using ControlPlane.Api.Documents;
using ControlPlane.Api.Errors;
using ControlPlane.Api.Kinds.Deployments;
using ControlPlane.Api.Kinds.ImageTags;
using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Api.Quantities;
using ControlPlane.Api.Resources;
using ControlPlane.Cli;
using ControlPlane.Commands;
using ControlPlane.Images;
using ControlPlane.Images.Publishing;
using ControlPlane.Images.Registries;
using ControlPlane.Tooling.Apps;
using ControlPlane.Tooling.Messages;

namespace ControlPlane.Deploy;

/// <summary>Builds a directory, releases it as an app, and prints its URL.</summary>
internal sealed partial class AppDeployer(DeployRequest request, Terminal terminal)
{
    private const int DefaultPort = 8080;
    private const string FromFlag = AppVersion.FlagAnnotationPrefix + "from";
    private const string PortFlag = AppVersion.FlagAnnotationPrefix + "port";

    /// <param name="connect">Called once the directory's files are valid. The deployer disposes the result.</param>
    /// <exception cref="CommandException">The input is invalid, or the build or the release has failed.</exception>
    public async Task DeployAsync(Func<Cluster> connect, CancellationToken stop)
    {
        var directory = request.Directory;
        var processes = ReadProcesses(directory);
        var name = AppNames.Of(request.Name, directory, "--name");
        var settings = AppSettings.Read(directory, processes.Keys);
        var isDryRun = request.IsDryRun;
        var timeout = request.Timeout;
        using var cluster = connect();
        var store = new AppStore(cluster.Client, cluster.Namespace, name);
        var session = new AppSession(cluster, store, terminal, timeout);
        var inputs = await ResolveInputsAsync(session, directory, settings, processes, stop);
        var target = TargetOf(store);

        using var publisher = await ImagePushCommand.NewPublisherAsync(cluster, Mirrors(), terminal, stop);
        var basis = await ProgressIndicator.ShowAsync(
            terminal, $"reading {inputs.From}", ReadBaseAsync(publisher, inputs.From, stop));
        var user = settings.Document.Number("user") ?? (inputs.IsAdopted ? null : DefaultUserOf(basis, inputs.Port));
        publisher.Owner = (int)(user ?? 0);
        var layer = await PackAsync(publisher, directory, inputs, isDryRun, stop);
        var image = basis.With(layer, isHome: user > 0);

        var host = request.Host;
        var app = new AppVersion(name, cluster.Namespace, $"{Pin(target, image)}", processes, inputs.Port)
        {
            Flags = inputs.Flags,
            IsHeadless = inputs.IsHeadless,
            Host = host,
            Hosts = host is null ? settings.Document.Texts("hosts") : [],
            Settings = settings,
            UserId = user,
            IsAdopted = inputs.IsAdopted,
        };

        // The release validates again under its lock. This check fails before minutes are spent on a build.
        if (request.Name is null) await AppNames.RequireNoRenameAsync(store, request.Directory, stop);
        await AppRollout.ValidateAsync(store, app, stop);
        await DatabaseProvisioner.ValidateAsync(store, app, null, stop);
        if (isDryRun)
        {
            Print(new([.. app.NewObjects(timeout)]), request.OutputFormat);
            return;
        }

        if (inputs.BuildCommand.Length > 0)
        {
            // The build's pod runs on the base image, so its node must be able to pull that.
            await ImagePushCommand.PushAsync(publisher, basis, Pin(target, basis), terminal, stop);
            var build = new AppBuild(cluster, store, terminal, timeout);
            var onBase = app with { Image = $"{Pin(target, basis)}" };
            var built = await publisher.PackAsync(
                output => build.RunAsync(onBase, inputs.BuildCommand, layer, output, stop), stop);
            image = basis.With(built, isHome: true);
        }

        await ImagePushCommand.PushAsync(publisher, image, Pin(target, image), terminal, stop);
        var release = await ReleaseAsync(session, app with { Image = $"{Pin(target, image)}" }, stop);

        // AnnounceAsync moves the tag only in the cluster's own registry.
        if (request.Registry is not null)
        {
            await ImagePushCommand.PushAsync(publisher, image, target, terminal, stop);
        }

        await session.AnnounceAsync(release, stop);
    }

    // A flag takes precedence over Appfile.yaml, that over the last deploy, and that over what the files suggest.
    private async Task<Inputs> ResolveInputsAsync(AppSession session, string directory,
        AppSettings settings, SortedDictionary<string, string> processes, CancellationToken stop)
    {
        var previous = await session.Store.ListAsync(Deployment.Resource, stop);
        var current = (await session.Store.ReleasesAsync(stop)).LastOrDefault()?.Version;
        var isAdopted = current?.IsAdopted ?? previous.Any(old => AppVersion.PredatesReleases(old.ToDocument()));
        var files = AppFiles.List(directory, stop);

        // An adopted app has run without a build so far, so it gets one only on request.
        var recipe = isAdopted && !settings.Document.ContainsKey("build") ? null : BuildRecipe.Detect(files);
        var build = settings.Document.TextOrNull("build", "command") ?? recipe?.Command ?? "";

        var declared = settings.Document.TextOrNull("from");
        if (declared is not null && IsArchive(declared)) declared = Path.GetFullPath(declared, directory);
        var flags = FlagsOf(request.From ?? declared, current, previous, session.Store.Namespace);
        var givenPort = flags.GetValueOrDefault(PortFlag);
        var port = await PortAsync(givenPort, session.Cluster, stop);
        var from = flags.GetValueOrDefault(FromFlag) ?? recipe?.BaseImage ?? DefaultBaseOf(processes);
        flags[FromFlag] = from;

        // An archive in the app's directory must not be packed on top of itself.
        if (IsArchive(from)) files.Remove(SlashPath.FromLocal(Path.GetRelativePath(directory, from)));
        return new(files, from, build, port, flags, isAdopted, IsHeadless: port == 0 && givenPort is null);
    }

    private ImageReference TargetOf(AppStore store)
    {
        var registry = request.Registry?.TrimEnd('/') ?? $"{ImageTag.RegistryHost}/{store.Namespace}";
        var target = ImagePushCommand.ParseName("--registry", $"{registry}/{store.Name}");

        // A name without a host means Docker Hub, where the user's code must not end up by accident.
        if (target.Registry == ImageReference.DockerHub && !registry.Contains(ImageReference.DockerHub))
        {
            throw new UsageException($"--registry: \"{registry}\" must start with a host, such as ghcr.io/team");
        }

        return target;
    }

    // Images are pushed by digest: the tag moves only once the release has succeeded.
    private static ImageReference Pin(ImageReference target, PreparedImage image) =>
        target with { Tag = null, Digest = image.Digest };

    private async Task<AppRelease> ReleaseAsync(AppSession session, AppVersion app, CancellationToken stop)
    {
        var releaser = await session.ReleaserAsync(stop);
        return await releaser.ReleaseAsync(
            async () => new(app, await session.Store.ConfigAsync(null, stop), request.Description), stop);
    }

    private async Task<DirectoryLayer> PackAsync(
        ImagePublisher publisher, string directory, Inputs inputs, bool isDryRun, CancellationToken stop)
    {
        if (inputs.Files.Contains(".env"))
        {
            terminal.Error.WriteLine("warning: .env goes into the image; if it has secrets, add it to .dockerignore");
        }

        var layer = await ProgressIndicator.ShowAsync(
            terminal, "packing", Task.Run(() => publisher.Pack(directory, inputs.Files, stop), stop));

        // The standard output of a dry run has only the objects, so that it can be piped to `apply`.
        var output = isDryRun ? terminal.Error : terminal.Out;
        var noun = layer.FileCount == 1 ? "file" : "files";
        output.WriteLine($"Packed {layer.FileCount} {noun} ({ByteSize.Format(layer.SizeBytes)}) on {inputs.From}");
        return layer;
    }

    private static async Task<PreparedImage> ReadBaseAsync(
        ImagePublisher publisher, string from, CancellationToken stop)
    {
        if (!IsArchive(from)) return await publisher.ResolveAsync(ImagePushCommand.ParseName("--from", from), stop);
        if (!Path.Exists(from)) throw new UsageException($"--from: {from} does not exist");
        return await publisher.ReadArchiveAsync(from, stop) is [var only] ? only
            : throw new UsageException($"--from: {from} must contain exactly one image");
    }

    // A user name can only be resolved on the node, and a privileged port may need root.
    private static long? DefaultUserOf(PreparedImage basis, int port)
    {
        var isRoot = basis.User is "" or "root" or "0";
        if (isRoot) return port is > 0 and < 1024 ? null : AppBuild.DefaultUserId;
        return int.TryParse(basis.User, out var id) ? id : null;
    }

    // Not by existence: a project may well have a file or directory named "node".
    private static bool IsArchive(string from) => Path.IsPathFullyQualified(from) || ArchivePath().IsMatch(from);

    private SortedDictionary<string, string> ReadProcesses(string directory)
    {
        var path = Path.Combine(directory, nameof(Procfile));
        var processes = Procfile.Read(path);
        if (request.Command?.Trim() is { } command)
        {
            processes[Procfile.Web] = command.Length > 0 ? command : throw new UsageException("--command is empty");
        }

        if (processes.Keys.Any(process => process != Procfile.Release)) return processes;
        throw new UsageException($"{path} {(File.Exists(path) ? "has no long-running process" : "does not exist")}. "
            + "Write a line such as \"web: python3 app.py\" into it, or try: --command 'python3 -m http.server $PORT'");
    }

    private Dictionary<string, string> FlagsOf(string? from, AppVersion? current,
        IReadOnlyList<ResourceObject> previous, string @namespace)
    {
        var stored = current?.Flags
            ?? (previous is [var first, ..] ? first.As<Deployment>().Metadata.Annotations : null);
        var flags = new Dictionary<string, string>();
        if ((from ?? stored?.GetValueOrDefault(FromFlag)) is { } image) flags[FromFlag] = image;
        if ((request.Port ?? stored?.GetValueOrDefault(PortFlag)) is { } port) flags[PortFlag] = port;

        // Anyone who can edit the app controls this value, so it must not select a local file or the image of another
        // namespace.
        if (from is null && flags.GetValueOrDefault(FromFlag) is { } last && (IsArchive(last)
            || (last.Split('/') is [ImageTag.RegistryHost, var owner, ..] && owner != @namespace)))
        {
            throw new UsageException($"the last deploy used {last}: specify --from again");
        }

        return flags;
    }

    private static string DefaultBaseOf(SortedDictionary<string, string> processes)
    {
        var command = processes.GetValueOrDefault(Procfile.Web)
            ?? processes.First(process => process.Key != Procfile.Release).Value;
        return command.Split(' ', '\t').FirstOrDefault(word => word is not ("exec" or "") && !word.Contains('=')) switch
        {
            "python" or "python3" => "python:3-slim",
            "node" or "npm" => "node:lts-slim",
            "ruby" or "bundle" => "ruby:slim",
            "php" => "php:cli",
            "busybox" => "busybox",
            _ => throw new UsageException($"--from is required: name an image that can run \"{command}\", such as "
                + "debian:stable-slim"),
        };
    }

    private static async Task<int> PortAsync(string? given, Cluster cluster, CancellationToken stop)
    {
        if (given is not null)
        {
            return ushort.TryParse(given, out var port) ? port
                : throw new UsageException($"--port: \"{given}\" is not a number from 0 to 65535");
        }

        try
        {
            // Pods of a rootless node share its network, where two versions cannot listen on the same port.
            var nodes = await cluster.Client.ListAsync(
                Node.Resource, new(null, $"{RuntimeLabels.Rootless}=true"), stop);
            return nodes.Items.Count > 0 ? 0 : DefaultPort;
        }
        catch (ApiException denied) when (denied.Status.Code == 403)
        {
            return DefaultPort;
        }
    }

    private RegistryAddresses Mirrors()
    {
        try
        {
            return RegistryAddresses.Parse(
                request.Registries ?? Environment.GetEnvironmentVariable("CONTROLPLANE_REGISTRIES") ?? "");
        }
        catch (FormatException wrong)
        {
            throw new UsageException($"--registries: {wrong.Message}");
        }
    }

    private void Print(JsonArray objects, string? format)
    {
        var list = new JsonObject { ["apiVersion"] = "v1", ["kind"] = "List", ["items"] = objects };
        if (format == "json") terminal.Out.WriteJson(list);
        else terminal.WriteYaml(objects);
    }

    [GeneratedRegex(@"^[./]|\.(tgz|tar(\.\w+)?)\z")]
    private static partial Regex ArchivePath();

    /// <summary>What a deploy uses, once the flags, settings and defaults are merged.</summary>
    /// <param name="From">The base image, or the path of its archive.</param>
    /// <param name="BuildCommand">Empty if there is no build.</param>
    private sealed record Inputs(List<string> Files, string From, string BuildCommand, int Port,
        Dictionary<string, string> Flags, bool IsAdopted, bool IsHeadless);
}
