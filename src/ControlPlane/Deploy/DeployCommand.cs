using System.CommandLine;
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

/// <summary><c>controlplane deploy</c>: runs a directory as an app, and prints its URL.</summary>
internal sealed partial class DeployCommand(Terminal terminal)
{
    private const int DefaultPort = 8080;

    private readonly Argument<string> _directory =
        new("DIR") { Description = "The app's directory", DefaultValueFactory = _ => "." };

    private readonly Option<string?> _from = Flag("--from", "IMAGE|FILE",
        "Base image, or an image archive (default: as last time, or the official image of the command's interpreter)");

    private readonly Option<string?> _command = Flag("--command", "COMMAND",
        "Shell command of the web process (default: the Procfile's)");

    private readonly Option<string?> _name = Flag("--name", "NAME", "Name of the app (default: the directory's)");

    private readonly Option<string?> _host = Flag("--host", "HOST",
        "Host name of the Ingress (default: as last time, or NAME.localhost)");

    private readonly Option<string?> _port = Flag("--port", "PORT",
        "Value of $PORT; 0 is a free host port (default: as last time, or 8080, or 0 if a node is rootless)");

    private readonly Option<string?> _registry = Flag("--registry", "HOST/PATH",
        "Push to HOST/PATH/NAME (default: the cluster's registry)");

    private readonly Option<string?> _registries = Flag("--registries", "REGISTRY=URL,…",
        "Mirrors and plain HTTP addresses of registries, as for `agent`");

    private readonly DurationOption _timeout =
        new("--timeout", "Time limit for the build, the release process and each rollout", "5m");

    private readonly Option<bool> _dryRun = new("--dry-run") { Description = "Print the objects and change nothing" };

    private readonly OutputOption _output = new(formats: ["yaml", "json", "files"])
    {
        Description = "Output of --dry-run: yaml, json, or files for the image's files (default: yaml)",
    };

    public static Command Create(Terminal terminal) => new DeployCommand(terminal).Build();

    private CommandWithExamples Build()
    {
        var command = new CommandWithExamples("deploy",
            "Build and release a directory with a Procfile, and print its URL.", """
            controlplane deploy --command 'python3 -m http.server $PORT'     # serve this directory
            controlplane deploy --from node:22-slim --host shop.example.com
            controlplane deploy --dry-run -o yaml
            """)
        {
            _directory, _from, _command, _name, _host, _port, _registry, _registries, _timeout, _dryRun, _output,
        };
        var options = ClusterOptions.AddTo(command);
        command.SetAction(async (parsed, stop) =>
        {
            if (parsed.GetValue(_output) is not null && !parsed.GetValue(_dryRun))
            {
                throw new UsageException("--output requires --dry-run");
            }

            var directory = Path.TrimEndingDirectorySeparator(
                Path.GetFullPath(parsed.GetValue(_directory)!, Environment.CurrentDirectory));
            if (!Directory.Exists(directory)) throw new UsageException($"{directory} is not a directory");
            if (parsed.GetValue(_output) != "files") await RunAsync(parsed, options, directory, stop);
            else terminal.Out.WriteLines(AppFiles.List(directory, stop));
            return ExitCode.Success;
        });
        return command;
    }

    private async Task RunAsync(ParseResult parsed, ClusterOptions options, string directory, CancellationToken stop)
    {
        var processes = ReadProcesses(parsed, directory);
        var name = AppSession.NameOf(parsed.GetValue(_name), directory, _name.Name);
        var settings = AppSettings.Read(directory, processes.Keys);
        var isDryRun = parsed.GetValue(_dryRun);
        var timeout = _timeout.Get(parsed);
        if (timeout <= TimeSpan.Zero) throw new UsageException("--timeout must be positive, such as 10m");
        using var cluster = options.Connect(parsed, terminal);
        var store = new AppStore(cluster.Client, cluster.Namespace, name);
        var session = new AppSession(cluster, store, terminal, timeout);
        var inputs = await ResolveInputsAsync(parsed, session, directory, settings, processes, stop);
        var target = TargetOf(parsed, store);

        using var publisher = await ImagePushCommand.NewPublisherAsync(cluster, MirrorsOf(parsed), terminal, stop);
        var basis = await ProgressIndicator.ShowAsync(
            terminal, $"reading {inputs.From}", ReadBaseAsync(publisher, inputs.From, stop));
        var user = settings.Document.Number("user") ?? (inputs.IsAdopted ? null : DefaultUserOf(basis, inputs.Port));
        publisher.Owner = (int)(user ?? 0);
        var layer = await PackAsync(publisher, directory, inputs, isDryRun, stop);
        var image = basis.With(layer, isHome: user > 0);

        var host = parsed.GetValue(_host);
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
        await AppRollout.ValidateAsync(store, app, stop);
        if (isDryRun)
        {
            Print(new([.. app.NewObjects(timeout)]), parsed.GetValue(_output));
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
        if (parsed.GetValue(_registry) is not null)
        {
            await ImagePushCommand.PushAsync(publisher, image, target, terminal, stop);
        }

        await session.AnnounceAsync(release, stop);
    }

    // A flag takes precedence over Appfile.yaml, that over the last deploy, and that over what the files suggest.
    private async Task<Inputs> ResolveInputsAsync(ParseResult parsed, AppSession session, string directory,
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
        var flags = FlagsOf(parsed, parsed.GetValue(_from) ?? declared, current, previous, session.Store.Namespace);
        var givenPort = flags.GetValueOrDefault(AnnotationOf(_port));
        var port = await PortAsync(givenPort, session.Cluster, stop);
        var from = flags.GetValueOrDefault(AnnotationOf(_from)) ?? recipe?.BaseImage ?? DefaultBaseOf(processes);
        flags[AnnotationOf(_from)] = from;

        // An archive in the app's directory must not be packed on top of itself.
        if (IsArchive(from)) files.Remove(SlashPath.FromLocal(Path.GetRelativePath(directory, from)));
        return new(files, from, build, port, flags, isAdopted, IsHeadless: port == 0 && givenPort is null);
    }

    private ImageReference TargetOf(ParseResult parsed, AppStore store)
    {
        var registry = parsed.GetValue(_registry)?.TrimEnd('/') ?? $"{ImageTag.RegistryHost}/{store.Namespace}";
        var target = ImagePushCommand.ParseName(_registry.Name, $"{registry}/{store.Name}");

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

    private static async Task<AppRelease> ReleaseAsync(AppSession session, AppVersion app, CancellationToken stop)
    {
        var releaser = await session.ReleaserAsync(stop);
        return await releaser.ReleaseAsync(
            async () => new(app, await session.Store.ConfigAsync(null, stop), "Deploy"), stop);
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

    private SortedDictionary<string, string> ReadProcesses(ParseResult parsed, string directory)
    {
        var path = Path.Combine(directory, nameof(Procfile));
        var processes = Procfile.Read(path);
        if (parsed.GetValue(_command)?.Trim() is { } command)
        {
            processes[Procfile.Web] = command.Length > 0 ? command : throw new UsageException("--command is empty");
        }

        if (processes.Keys.Any(process => process != Procfile.Release)) return processes;
        throw new UsageException($"{path} {(File.Exists(path) ? "has no long-running process" : "does not exist")}. "
            + "Write a line such as \"web: python3 app.py\" into it, or try: --command 'python3 -m http.server $PORT'");
    }

    private Dictionary<string, string> FlagsOf(ParseResult parsed, string? from, AppVersion? current,
        IReadOnlyList<ResourceObject> previous, string @namespace)
    {
        var stored = current?.Flags
            ?? (previous is [var first, ..] ? first.As<Deployment>().Metadata.Annotations : null);
        var flags = new Dictionary<string, string>();
        foreach (var option in (Option<string?>[])[_from, _port])
        {
            var key = AnnotationOf(option);
            var given = option == _from ? from : parsed.GetValue(option);
            if ((given ?? stored?.GetValueOrDefault(key)) is { } value) flags[key] = value;
        }

        // Anyone who can edit the app controls this value, so it must not select a local file or the image of another
        // namespace.
        if (from is null && flags.GetValueOrDefault(AnnotationOf(_from)) is { } last && (IsArchive(last)
            || (last.Split('/') is [ImageTag.RegistryHost, var owner, ..] && owner != @namespace)))
        {
            throw new UsageException($"the last deploy used {last}: specify --from again");
        }

        return flags;
    }

    private static string AnnotationOf(Option option) => AppVersion.FlagAnnotationPrefix + option.Name.TrimStart('-');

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

    private RegistryAddresses MirrorsOf(ParseResult parsed)
    {
        try
        {
            return RegistryAddresses.Parse(
                parsed.GetValue(_registries) ?? Environment.GetEnvironmentVariable("CONTROLPLANE_REGISTRIES") ?? "");
        }
        catch (FormatException wrong)
        {
            throw new UsageException($"{_registries.Name}: {wrong.Message}");
        }
    }

    private void Print(JsonArray objects, string? format)
    {
        var list = new JsonObject { ["apiVersion"] = "v1", ["kind"] = "List", ["items"] = objects };
        if (format == "json") terminal.Out.WriteJson(list);
        else terminal.WriteYaml(objects);
    }

    private static Option<string?> Flag(string name, string placeholder, string help) =>
        new(name) { HelpName = placeholder, Description = help };

    [GeneratedRegex(@"^[./]|\.(tgz|tar(\.\w+)?)\z")]
    private static partial Regex ArchivePath();

    /// <summary>What a deploy uses, once the flags, settings and defaults are merged.</summary>
    /// <param name="From">The base image, or the path of its archive.</param>
    /// <param name="BuildCommand">Empty if there is no build.</param>
    private sealed record Inputs(List<string> Files, string From, string BuildCommand, int Port,
        Dictionary<string, string> Flags, bool IsAdopted, bool IsHeadless);
}
