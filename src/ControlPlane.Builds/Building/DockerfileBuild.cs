using System.Diagnostics;
using ControlPlane.Builds.Planning;
using ControlPlane.Cli.Runtime;
using ControlPlane.Images.Publishing;

namespace ControlPlane.Builds.Building;

/// <summary>Builds a Dockerfile on this host with the user's Buildah, Podman or Docker.</summary>
/// <param name="tag">The image's name in the builder's own store.</param>
internal sealed class DockerfileBuild(DeployRequest request, string tag, Terminal terminal) : IDisposable
{
    private const string BuilderVariable = "CONTROLPLANE_BUILDER";

    private static readonly string[] Builders = ["buildah", "podman", "docker"];

    private readonly DirectoryInfo _work = StagingDirectory.Create("controlplane-build-");

    /// <param name="files">The build's context.</param>
    /// <returns>An image that is valid until this is disposed.</returns>
    public async Task<PreparedImage> RunAsync(
        string dockerfile, List<string> files, ImagePublisher publisher, CancellationToken stop)
    {
        var builder = ChooseBuilder();
        var context = CopyContext(files, stop);
        var archive = Path.Combine(_work.FullName, "image");
        string[] cache = builder == "buildah" ? ["--layers"] : [];

        // This host's CPU level may be above the nodes'.
        var platform = publisher.Target with { Variant = null };
        string[] build =
        [
            "build", .. cache, "--platform", $"{platform}", "--tag", tag,
            "--file", Path.GetFullPath(dockerfile, request.Directory), context,
        ];
        string[] export = builder switch
        {
            "buildah" => ["push", "--quiet", tag, $"oci:{archive}"],
            "podman" => ["save", "--quiet", "--format", "oci-archive", "--output", archive, tag],
            _ => ["save", "--output", archive, tag],
        };

        terminal.Out.WriteLine($"build: running {builder}");
        var started = TimeProvider.System.GetTimestamp();
        await RunAsync(builder, build, stop);
        await RunAsync(builder, export, stop);
        terminal.Out.WriteLine($"build: succeeded in {TimeProvider.System.GetElapsedTime(started).TotalSeconds:F1}s");
        return await publisher.ReadArchiveAsync(archive, stop) is [var image, ..] ? image
            : throw new UserException($"{builder} exported no image; build it yourself, and deploy with --image");
    }

    public void Dispose() => _work.Delete(recursive: true);

    private static string ChooseBuilder()
    {
        if (Environment.GetEnvironmentVariable(BuilderVariable) is { Length: > 0 } chosen)
        {
            return Builders.Contains(chosen) ? chosen
                : throw new InputException($"{BuilderVariable} is \"{chosen}\"; it must be buildah, podman or docker");
        }

        return Builders.FirstOrDefault(name => Launcher.Find(name) is not null)
            ?? throw new UserException("a Dockerfile is built with buildah, podman or docker, and none is on the "
                + "PATH; install one, or deploy a prebuilt image with --image");
    }

    // A copy, because `COPY . .` would take the secrets that Git ignores, and the keys of a local cluster.
    private string CopyContext(List<string> files, CancellationToken stop)
    {
        var context = _work.CreateSubdirectory("context").FullName;
        foreach (var path in files)
        {
            stop.ThrowIfCancellationRequested();
            var source = new FileInfo(Path.Combine(request.Directory, path));
            var copy = Path.Combine(context, path);
            if (source.LinkTarget is { } target) File.CreateSymbolicLink(copy, target);
            else if (!source.Exists) Directory.CreateDirectory(copy);
            else if (source.Length > 0) source.CopyTo(copy);

            // Sockets and pipes have no length either, and cannot be read.
            else File.WriteAllBytes(copy, []);
        }

        return context;
    }

    private async Task RunAsync(string builder, string[] arguments, CancellationToken stop)
    {
        using var limit = CancellationTokenSource.CreateLinkedTokenSource(stop);
        limit.CancelAfter(request.Timeout);
        try
        {
            await ProgressIndicator.ShowAsync(terminal, $"{builder} {arguments[0]}", LocalProgram.RunAsync(
                new ProcessStartInfo(builder, arguments), $"build failed: {builder} {arguments[0]} reported",
                $"there is no \"{builder}\" on the PATH; install it, or change {BuilderVariable}", limit.Token));
        }
        catch (OperationCanceledException) when (!stop.IsCancellationRequested)
        {
            throw new UserException("build failed: it needs a longer --timeout", "Nothing was rolled out.");
        }
    }
}
