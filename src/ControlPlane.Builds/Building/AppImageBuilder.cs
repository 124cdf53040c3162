using System.Security.Cryptography;
using System.Text;
using ControlPlane.Api.Kinds.Secrets;
using ControlPlane.Api.Quantities;
using ControlPlane.Apps.Settings;
using ControlPlane.Apps.Versions;
using ControlPlane.Builds.Access;
using ControlPlane.Builds.Planning;
using ControlPlane.Builds.Recipes;
using ControlPlane.Cli.Runtime;
using ControlPlane.Images;
using ControlPlane.Images.Layers;
using ControlPlane.Images.Publishing;
using ControlPlane.Images.Registries;

namespace ControlPlane.Builds.Building;

/// <summary>Makes the image that a <see cref="DeployPlan"/> describes.</summary>
/// <param name="target">The app's repository.</param>
/// <param name="hasDefaultPort">Whether an image's <c>EXPOSE</c> may replace the app's port.</param>
internal sealed class AppImageBuilder(
    DeployRequest request, Cluster cluster, Terminal terminal, ImagePublisher publisher, ImageReference target,
    bool hasDefaultPort) : IDisposable
{
    private DockerfileBuild? _dockerfileBuild;

    /// <summary>Values of <see cref="DeployFlags.Dependencies"/> beside the current one, newest first.</summary>
    public IReadOnlyList<string> KnownDependencies { get; init; } = [];

    /// <summary>The base image. If null, <see cref="PrepareAsync"/> chooses one, and sets this.</summary>
    public PreparedImage? Basis { get; set; }

    /// <summary>Adds the layers that go right below the directory's own.</summary>
    public Func<PreparedImage, PreparedImage> AddData { get; init; } = image => image;

    /// <summary>Returns whether the plan builds nothing, or only what needs no more than the source code.</summary>
    public static bool InstallsApart(LayerPlan plan, string directory) => plan.BuildScript.Length == 0
        || plan.Dependencies?.Files.All(path => new FileInfo(Path.Combine(directory, path)).LinkTarget is null) == true;

    /// <summary>Does what changes nothing in the cluster and takes little time.</summary>
    /// <returns>The app as far as it is known, and the step that builds it.</returns>
    public async Task<(AppVersion App, Func<Task<BuiltApp>> BuildAsync)> PrepareAsync(
        DeployPlan plan, List<string> files, AppVersion app, AppVersion? current, CancellationToken stop)
    {
        if (plan is LayerPlan layered) return await PrepareLayerAsync(layered, files, app, current, stop);
        if (plan is DockerfilePlan { Dockerfile: var dockerfile })
        {
            var build = new DockerfileBuild(request, $"localhost/controlplane/{app.Namespace}/{app.Name}", terminal);
            _dockerfileBuild = build;
            return (app, async () => Prebuilt(app, await build.RunAsync(dockerfile, files, publisher, stop)));
        }

        var prebuilt = Prebuilt(app, await ReadAsync("--image", ((ImagePlan)plan).Image, stop));
        return (prebuilt.App, () => Task.FromResult(prebuilt));
    }

    /// <summary>Pushes by digest: the tag moves only once the release has succeeded.</summary>
    public Task PushAsync(PreparedImage image, CancellationToken stop) =>
        ImagePush.PushAsync(publisher, image, Pin(image), terminal, stop);

    public void Dispose() => _dockerfileBuild?.Dispose();

    private async Task<(AppVersion, Func<Task<BuiltApp>>)> PrepareLayerAsync(
        LayerPlan plan, List<string> files, AppVersion app, AppVersion? current, CancellationToken stop)
    {
        // Whoever can write a release must not get the caller to read a local file, or another team's image.
        var isOwn = current?.Image.Split('@') is [var repository, var digest] && !digest.Contains('/')
            && repository == $"{target.Registry}/{target.Repository}";
        var bases = new BaseImages(
            plan, isOwn ? current : null, name => ReadAsync("--from", name, stop), terminal.Error);
        var basis = Basis ??= await bases.ChooseAsync();
        var baseName = bases.Describe(basis);
        app = app with { Flags = new Dictionary<string, string>(app.Flags) { [DeployFlags.Base] = baseName } };
        var user = app.UserId ?? DefaultUserOf(basis, app.Port);
        publisher.Owner = (int)(user ?? 0);
        var source = await PackAsync(baseName, files, stop);
        var unbuilt = Finish(basis, source, isHome: user > 0);
        return (unbuilt.App, plan.BuildScript.Length == 0 ? () => Task.FromResult(unbuilt) : BuildAsync);

        async Task<BuiltApp> BuildAsync()
        {
            if (!InstallsApart(plan, request.Directory))
            {
                return Finish(basis, await RunAsync(plan.BuildScript, source), isHome: true);
            }

            var step = plan.Dependencies!;
            var top = step.ProjectScript is null ? source : await RunAsync(step.ProjectScript, source);
            if (step.ProjectScript is not null) step = await WithRequirementsAsync(step, top, stop);
            var key = KeyOf(step, basis, user, await ReadBuildVariablesAsync(app, stop));
            var installed = request.Rebuilds ? null : await FindDependenciesAsync(key, current, stop);
            if (installed is null)
            {
                var inputs = publisher.Pack(request.Directory, DependencyStep.WithParents(step.Files), stop);
                installed = basis.With(await RunAsync(step.Script, inputs));
                await PushAsync(installed, stop);
            }

            // The registry keeps an image while an object names its digest.
            var value = $"{key}@{installed.Digest}";
            app = app with { Flags = new Dictionary<string, string>(app.Flags) { [DeployFlags.Dependencies] = value } };
            return Finish(installed, top, isHome: true);
        }

        async Task<DirectoryLayer> RunAsync(string script, DirectoryLayer input)
        {
            // The build's pod runs on the base image, so its node must be able to pull that.
            await PushAsync(basis, stop);
            var build = new AppBuild(cluster, new(cluster.Client, app.Namespace, app.Name), terminal, request.Timeout);
            var onBase = app with { Image = $"{Pin(basis)}", UserId = user };
            return await publisher.PackAsync(output => build.RunAsync(onBase, script, input, output, stop), stop);
        }

        BuiltApp Finish(PreparedImage below, DirectoryLayer layer, bool isHome)
        {
            var image = AddData(below).With(layer, isHome).WithVariables(plan.Defaults, plan.Variables);
            return new(app with { Image = $"{Pin(image)}", UserId = user }, image);
        }
    }

    private static async Task<DependencyStep> WithRequirementsAsync(
        DependencyStep step, DirectoryLayer project, CancellationToken stop)
    {
        await using var tar = await project.OpenTarAsync(stop);
        var reader = new LayerReader(tar);
        var buffer = new byte[64 << 10];
        var length = 0;
        while (reader.Next() is { } entry)
        {
            if (entry.Name != $"{DirectoryLayer.Root}/{DependencyStep.RequirementsFile}") continue;
            while (reader.Read(buffer.AsSpan(length)) is > 0 and var count) length += count;
        }

        var requirements = BuildRecipe.Quote(Encoding.UTF8.GetString(buffer, 0, length));
        return step with { Script = $"requirements={requirements}\n{step.Script}" };
    }

    // With the Secret's UID, so that the key, which viewers can read, does not help to guess a value.
    private async Task<string> ReadBuildVariablesAsync(AppVersion app, CancellationToken stop)
    {
        if (app.Settings.Build.Config is not [_, ..] names) return "";
        var secret = await cluster.Client.FindAsync(
            new ResourceKey(Secret.Resource, app.Namespace, $"{app.Name}-env"), stop);
        var data = secret?.ToDocument().At("data");
        return string.Concat(names.Select(name => $"\0{secret?.Uid}\0{name}={data.Text(name)}"));
    }

    private string KeyOf(DependencyStep step, PreparedImage basis, long? user, string variables)
    {
        using var hash = IncrementalHash.CreateHash(HashAlgorithmName.SHA256);
        hash.AppendData(Encoding.UTF8.GetBytes($"{basis.Digest}\0{user}\0{step.Script}{variables}"));
        foreach (var path in step.Files)
        {
            hash.AppendData(Encoding.UTF8.GetBytes($"\0{path}\0"));
            var file = new FileInfo(Path.Combine(request.Directory, path));

            // A pipe has no length, and opening it would block.
            using var content = file is { Exists: true, Length: > 0 } ? file.OpenRead() : Stream.Null;
            hash.AppendData(SHA256.HashData(content));
        }

        return Convert.ToHexStringLower(hash.GetHashAndReset());
    }

    // Only the digest is taken from the record, so that its writer cannot select another namespace's image.
    private async Task<PreparedImage?> FindDependenciesAsync(string key, AppVersion? current, CancellationToken stop)
    {
        var known = KnownDependencies.Prepend(current?.Flags.GetValueOrDefault(DeployFlags.Dependencies) ?? "")
            .FirstOrDefault(one => one.StartsWith($"{key}@", StringComparison.Ordinal));
        if (ContentDigest.TryParse(known?[(key.Length + 1)..]) is not { } digest) return null;
        try
        {
            var image = await publisher.ResolveAsync(target with { Tag = null, Digest = digest }, stop);
            terminal.Out.WriteLine("Reusing the installed packages; --rebuild installs them again");
            return image;
        }
        catch (IOException gone) when (gone.InnerException is RegistryException { Failure: RegistryFailure.Rejected })
        {
            return null;
        }
    }

    // The image keeps its user, who owns its files. An ID is repeated in the pod, which "restricted" requires.
    private BuiltApp Prebuilt(AppVersion app, PreparedImage image)
    {
        if (app.Processes[Procfile.Web] == AppVersion.EntryPoint && !image.HasEntryPoint)
        {
            throw new UserException("the image has no ENTRYPOINT or CMD; add one, or use --command or a Procfile");
        }

        var user = app.UserId ?? (int.TryParse(image.User, out var id) && id > 0 ? id : null);
        var port = app.Port;
        if (hasDefaultPort && image.ExposedPorts is [var lowest, ..] exposed && !exposed.Contains(port))
        {
            port = lowest;
            terminal.Error.WriteLine($"Using the port {port}, which the image exposes; --port chooses another");
        }

        return new(app with { Image = $"{Pin(image)}", UserId = user, Port = port }, image);
    }

    private async Task<DirectoryLayer> PackAsync(string from, List<string> files, CancellationToken stop)
    {
        // An archive in the app's directory must not be packed on top of itself.
        var directory = request.Directory;
        var archive = DeployPlanner.IsArchive(from) ? SlashPath.FromLocal(Path.GetRelativePath(directory, from)) : null;
        var layer = await ProgressIndicator.ShowAsync(terminal, "packing",
            Task.Run(() => publisher.Pack(directory, files.Where(path => path != archive), stop), stop));

        // The standard output of a dry run has only the objects, so that it can be piped to `apply`.
        var output = request.IsDryRun ? terminal.Error : terminal.Out;
        var noun = layer.FileCount == 1 ? "file" : "files";
        output.WriteLine($"Packed {layer.FileCount} {noun} ({ByteSize.Format(layer.SizeBytes)}) on {from}");
        return layer;
    }

    private async Task<PreparedImage> ReadAsync(string flag, string image, CancellationToken stop)
    {
        if (!DeployPlanner.IsArchive(image))
        {
            var resolving = publisher.ResolveAsync(ImagePush.ParseName(flag, image), stop);
            return await ProgressIndicator.ShowAsync(terminal, $"reading {image}", resolving);
        }

        if (!Path.Exists(image)) throw new InputException($"{flag}: {image} does not exist");
        var reading = publisher.ReadArchiveAsync(image, stop);
        return await ProgressIndicator.ShowAsync(terminal, $"reading {image}", reading) is [var only] ? only
            : throw new InputException($"{flag}: {image} must contain exactly one image");
    }

    private ImageReference Pin(PreparedImage image) => target with { Tag = null, Digest = image.Digest };

    // A user name can only be resolved on the node, and a privileged port may need root.
    private static long? DefaultUserOf(PreparedImage basis, int port)
    {
        var isRoot = basis.User is "" or "root" or "0";
        if (isRoot) return port is > 0 and < 1024 ? null : AppBuild.DefaultUserId;
        return int.TryParse(basis.User, out var id) ? id : null;
    }
}

/// <summary>A version and its image, which is not pushed yet.</summary>
internal sealed record BuiltApp(AppVersion App, PreparedImage Image);
