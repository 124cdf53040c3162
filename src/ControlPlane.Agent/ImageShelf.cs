using ControlPlane.Agent.Images;
using ControlPlane.Agent.Linux;
using ControlPlane.Agent.Processes;
using Microsoft.Win32.SafeHandles;

namespace ControlPlane.Agent;

/// <summary>The images in an agent's folder, for the command line. It may be used while the agent runs.</summary>
/// <param name="data">The agent's folder: <see cref="AgentOptions.DataDirectory"/>.</param>
public sealed class ImageShelf(string data, TimeProvider time)
{
    private readonly ImageStore _store = new(data, time);

    /// <summary>All images, in the order of their names.</summary>
    public IReadOnlyList<ImageSummary> List() => [.. _store.All().Select(Summary)];

    /// <summary>Adds the images of an archive that <c>docker save</c> wrote, or of an OCI layout.</summary>
    /// <param name="path">The archive, which may be compressed or a pipe, or the directory of a layout.</param>
    /// <param name="name">For images that have no name in the archive.</param>
    /// <exception cref="InvalidDataException">It holds no images, or damaged ones.</exception>
    public Task<IReadOnlyList<ImageSummary>> LoadAsync(
        string path, ImageReference? name, CancellationToken cancellationToken) => Directory.Exists(path)
            ? LoadAsync(new ImageArchive(path), name, cancellationToken)
            : LoadAsync(File.OpenRead(path), path, name, cancellationToken);

    /// <summary>Adds the images of an archive in a stream, and disposes the stream.</summary>
    /// <param name="source">What messages call the stream.</param>
    /// <exception cref="InvalidDataException">It holds no images, or damaged ones.</exception>
    public async Task<IReadOnlyList<ImageSummary>> LoadAsync(
        Stream input, string source, ImageReference? name, CancellationToken cancellationToken)
    {
        await using var file = await ArchiveInput.OpenAsync(input, _store, cancellationToken);
        return await LoadAsync(new ImageArchive(source, file), name, cancellationToken);
    }

    /// <summary>The user that the directory's agent runs as, if that is not the current user. Layers that another user
    /// unpacks would have the wrong owners.</summary>
    public long? OtherOwner()
    {
        using var id = FileCalls.Open(Path.Combine(data, "agent-id"), FileCalls.PathOnly) is var opened and >= 0
            ? new SafeFileHandle(opened, ownsHandle: true) : null;
        return id is not null && FileCalls.OwnerOf((int)id.DangerousGetHandle()) is var (user, _, _)
            && user != Native.EffectiveUserId() ? user : null;
    }

    /// <summary>Removes the images that no pod of this machine uses.</summary>
    /// <returns>Their names.</returns>
    public IReadOnlyList<string> Prune() => _store.Prune(PodDirectory.LayerNotes(data));

    private async Task<IReadOnlyList<ImageSummary>> LoadAsync(
        ImageArchive archive, ImageReference? name, CancellationToken cancellationToken) =>
        [.. (await archive.LoadAsync(_store, name, cancellationToken)).Select(Summary)];

    private static ImageSummary Summary(StoredImage image) =>
        new(image.Name, image.Digest, image.SizeBytes, image.StoredAt);
}

/// <param name="SizeBytes">Of the layers, as they were transferred.</param>
public sealed record ImageSummary(string Name, string Digest, long SizeBytes, DateTimeOffset StoredAt);
