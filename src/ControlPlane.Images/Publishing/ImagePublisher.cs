using ControlPlane.Client.Http;
using ControlPlane.Images.Layers;
using ControlPlane.Images.Registries;

namespace ControlPlane.Images.Publishing;

/// <summary>
/// Assembles images and pushes them to the cluster's registry or any other, for the CLI. Members throw
/// <see cref="IOException"/> with a message for the user. Only <see cref="Progress"/> is thread-safe.
/// </summary>
public sealed class ImagePublisher : IDisposable
{
    private readonly HttpMessageInvoker _http;
    private readonly RegistryClient _registries;
    private readonly DockerLogins _logins;
    private readonly PullProgress _downloads = new();
    private readonly HashSet<ContentDigest> _remoteLayers = [];
    private readonly List<FileStream> _files = [];
    private long _uploadedBytes;
    private long _totalBytes;

    /// <param name="dockerConfig">The file with the logins of other registries. It need not exist.</param>
    /// <param name="target">The cluster's platform.</param>
    internal ImagePublisher(
        ApiConnection cluster, RegistryAddresses addresses, string dockerConfig, ImagePlatform target)
    {
        Target = target;
        _logins = new(dockerConfig) { OnWarning = cluster.OnWarning };
        _http = new(new ClusterRegistryHandler(cluster) { ReusesConnections = true });
        _registries = new(_http, addresses, TimeProvider.System) { LoginFile = dockerConfig };
    }

    /// <summary>The UID that owns the files of the layers that are packed next.</summary>
    public int Owner { get; set; }

    /// <summary>The platform to select from an index.</summary>
    internal ImagePlatform Target { get; }

    /// <summary>The bytes of the current push. A layer from another registry counts twice: down and up.</summary>
    public (long Done, long Total) Progress =>
        (_downloads.ReceivedBytes + Volatile.Read(ref _uploadedBytes), Volatile.Read(ref _totalBytes));

    /// <summary>Reads the images of a <c>docker save</c> archive or an OCI layout, for the target platform.</summary>
    /// <param name="path">An archive, which may be compressed, a directory, or <c>-</c> for standard input.</param>
    public Task<List<PreparedImage>> ReadArchiveAsync(string path, CancellationToken cancellationToken) =>
        ExplainAsync($"cannot read {path} as an image archive", async () =>
        {
            var archive = Directory.Exists(path) ? new ImageArchive(path) : new(path, Own(await ArchiveInput.OpenAsync(
                path == "-" ? Console.OpenStandardInput() : File.OpenRead(path), NewFile, cancellationToken)));
            return (await archive.ListAsync(Target)).Select(image =>
            {
                var config = archive.Read(image.Config);
                foreach (var (layer, expected) in image.Layers.Zip(ImageConfig.Parse(config).Layers))
                {
                    cancellationToken.ThrowIfCancellationRequested();
                    using var plain = Decompression.Open(archive.Open(layer));
                    if (BlobSource.DigestOf(plain) != expected) throw new InvalidDataException($"{layer} is corrupt");
                }

                var layers = image.Layers.Select(layer => BlobSource.OfLayer(() => archive.Open(layer)));
                return new PreparedImage(config, [.. layers]) { Names = image.Names };
            }).ToList();
        });

    /// <summary>Reads the manifest and configuration of a registry's image, for the target platform.</summary>
    public Task<PreparedImage> ResolveAsync(ImageReference name, CancellationToken cancellationToken) =>
        ReadAsync(name, repository => ResolveAsync(repository, name, cancellationToken));

    /// <summary>Returns the name with the digest to which its tag leads now.</summary>
    internal Task<ImageReference> PinAsync(ImageReference name, CancellationToken cancellationToken) =>
        ReadAsync(name, async repository =>
        {
            var manifest = await repository.GetManifestAsync(name.Version, cancellationToken);
            return name with { Tag = null, Digest = ContentDigest.Of(manifest) };
        });

    // Tries each mirror in turn.
    private Task<T> ReadAsync<T>(ImageReference name, Func<RepositoryClient, Task<T>> read) =>
        ExplainAsync($"cannot read the image {name}", async () =>
        {
            var failures = new List<RegistryException>();
            foreach (var repository in _registries.Open(name, _logins.Find(name), _downloads))
            {
                try
                {
                    return await read(repository);
                }
                catch (RegistryException failure)
                {
                    failures.Add(failure);
                }
            }

            var outage = failures.Find(one => one.Failure != RegistryFailure.Rejected);
            var reasons = string.Join("; ", failures.Select(one => one.Message));
            throw new RegistryException(reasons, outage?.Failure ?? RegistryFailure.Rejected);
        });

    /// <param name="paths">Relative to <paramref name="directory"/>, each after its parent.</param>
    public DirectoryLayer Pack(string directory, IEnumerable<string> paths, CancellationToken cancellationToken) =>
        new(DirectoryLayer.EntriesOf(directory, paths), Owner, Own(NewFile()), cancellationToken);

    /// <param name="build">Writes a directory as a tar archive.</param>
    public Task<DirectoryLayer> PackAsync(Func<Stream, Task> build, CancellationToken cancellationToken) =>
        ExplainAsync("cannot read the build's result", async () =>
        {
            await using var archive = NewFile();
            await build(archive);
            archive.Position = 0;
            return new DirectoryLayer(DirectoryLayer.EntriesOf(archive), Owner, Own(NewFile()), cancellationToken);
        });

    /// <summary>Pushes the blobs that the registry lacks, and then the manifest.</summary>
    /// <returns>The number of bytes uploaded.</returns>
    public Task<long> PushAsync(PreparedImage image, ImageReference target, CancellationToken cancellationToken) =>
        ExplainAsync("cannot push", async () =>
        {
            var session = _registries.OpenForPush(target, _logins.Find(target));
            var writer = new RepositoryWriter(session, TimeProvider.System);
            var missing = new List<BlobSource>();
            foreach (var blob in image.Blobs)
            {
                if (!await writer.HasAsync(blob, cancellationToken)) missing.Add(blob);
            }

            _downloads.Expect(0);
            _totalBytes = missing.Sum(blob => blob.SizeBytes * (_remoteLayers.Contains(blob.Digest) ? 2 : 1));
            var completeBytes = _uploadedBytes = 0;
            foreach (var blob in missing)
            {
                await writer.UploadAsync(blob, sent => _uploadedBytes = completeBytes + sent, cancellationToken);
                completeBytes += blob.SizeBytes;
            }

            await writer.PutManifestAsync(target.Version, image.Manifest, cancellationToken);
            return completeBytes;
        });

    public void Dispose()
    {
        foreach (var file in _files) file.Dispose();
        _http.Dispose();
    }

    private async Task<PreparedImage> ResolveAsync(
        RepositoryClient repository, ImageReference name, CancellationToken cancellationToken)
    {
        async Task<ImageManifest> ReadAsync(string version) =>
            ImageManifest.Parse(await repository.GetManifestAsync(version, cancellationToken));
        var manifest = await (await ReadAsync(name.Version))
            .ResolveAsync(Target, entry => ReadAsync(entry.Content.ToString()));
        _remoteLayers.UnionWith(manifest.Layers.Select(layer => layer.Content));
        var layers = manifest.Layers.Select(layer => new BlobSource(layer.Content, layer.Size,
            OciTypeOf(layer.MediaType), async stop =>
            {
                var file = Own(NewFile());
                await repository.DownloadAsync(layer, file, stop);
                return file;
            }));
        return new(await repository.ReadConfigAsync(manifest.RequireConfig(), cancellationToken), [.. layers]);

        static string OciTypeOf(string? mediaType) => BlobSource.LayerType + mediaType?.Split('.', '+') switch
        {
            [.., "tar"] => "",
            [.., "zstd"] => "+zstd",
            _ => "+gzip",
        };
    }

    private FileStream Own(FileStream file)
    {
        _files.Add(file);
        return file;
    }

    // Unlinked at once, so that nothing is left if the process is killed. Windows needs FileShare.Delete for that.
    private static FileStream NewFile()
    {
        var directory = OperatingSystem.IsLinux() ? StagingDirectory.Create("controlplane-") : null;
        var path = directory is null ? Path.GetTempFileName() : Path.Combine(directory.FullName, "layer");
        var file = new FileStream(path, FileMode.OpenOrCreate, FileAccess.ReadWrite, FileShare.Delete, 1);
        File.Delete(path);
        directory?.Delete();
        return file;
    }

    private static async Task<T> ExplainAsync<T>(string what, Func<Task<T>> work)
    {
        try
        {
            return await Task.Run(work);
        }
        catch (Exception failure) when (failure is RegistryException or InvalidDataException)
        {
            throw new IOException($"{what}: {failure.Message}", failure);
        }
    }
}
