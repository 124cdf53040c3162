using System.Collections.Immutable;
using System.Globalization;
using ControlPlane.Agent.Containers;
using ControlPlane.Agent.Environments;
using ControlPlane.Agent.Images;
using ControlPlane.Agent.Layers;
using ControlPlane.Agent.Linux;
using ControlPlane.Agent.Networks;
using ControlPlane.Agent.Pods;
using ControlPlane.Agent.Pulling;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Quantities;

namespace ControlPlane.Agent.Processes;

/// <summary>Starts containers from their images: each with files, processes and a host name of its own.</summary>
internal sealed class ImageContainers(RuntimeChoice choice, ImageStore store, PodImages images, IPodJournal journal)
    : IAsyncDisposable
{
    private const string RootSuffix = ".root";

    private readonly Lazy<bool> _isInMemory = new(store.UseMemoryOnOverlay);

    /// <summary>A sentence about what this machine lacks for images. Null: nothing so far.</summary>
    public string? Limit { get; private set; }

    public ContainerInputs Inputs { get; } = new();

    public RuntimeChoice Choice => choice;

    /// <summary>The image that a container starts from. Null: it is a plain process.</summary>
    /// <exception cref="ImageMissingException">The image is not here yet.</exception>
    /// <exception cref="CannotRunException">This agent cannot run images.</exception>
    public async Task<StoredImage?> FindAsync(Pod pod, int container)
    {
        // The tools of an ephemeral container are in its image.
        if (!pod.Spec.IsEphemeral(container) && !choice.RunsImages(pod))
        {
            if (choice.IsFallback(pod)) Limit = choice.Missing;
            return null;
        }

        if (choice.Missing is { } missing)
        {
            Limit = missing;
            var advice = RuntimeChoice.AdviceFor(pod, container);
            throw new CannotRunException(
                $"{missing} {(advice.Length > 0 ? advice : "Or set `command` to a program of this machine.")}");
        }

        var isInMemory = _isInMemory.Value;
        var image = await images.FindAsync(pod, container, RuntimeChoice.AdviceFor(pod, container));
        if (!isInMemory) return image;
        Limit = "Images, and the files that containers write outside their volumes, are kept in memory: the agent's "
            + "folder lies on overlayfs, as in a container. Put --data on a disk to change that.";
        journal.Tell(pod, container, "Warning", "KeptInMemory", Limit);
        return image;
    }

    /// <summary>Gives back the memory of images that lie there. No container runs any more.</summary>
    public void Clear()
    {
        if (_isInMemory is { IsValueCreated: true, Value: true }) store.DropMemory();
    }

    /// <summary>Starts a container.</summary>
    /// <param name="environment">All variables; HOME is added.</param>
    /// <param name="mounts">Volumes, and the files of <see cref="NameFiles"/>.</param>
    /// <param name="network">Null: the machine's.</param>
    /// <param name="target">See <see cref="ContainerStart.Target"/>.</param>
    /// <param name="stem">See <see cref="ContainerRun"/>.</param>
    /// <returns>The keeper's pid, a child of this process.</returns>
    /// <exception cref="ContainerStartException">The kernel refused a step, or the program is not there.</exception>
    public int Start(Pod pod, Container container, StoredImage image, PodDirectory directory,
        Dictionary<string, string> environment, IReadOnlyList<BindMount> mounts, PodNetwork? network, int? target,
        string stem)
    {
        // An image's own words stay as they are: "$$" is for the shell in it.
        ImmutableArray<string> Expanded(ImmutableArray<string> own) =>
            [.. own.Select(word => VariableExpansion.Expand(word, environment))];
        var words = image.Program.Words(Expanded(container.Command), Expanded(container.Args));
        if (words.IsEmpty)
        {
            throw new CannotRunException(
                $"image {container.Image} says no program to run: set command of container {container.Name}");
        }

        var user = UserOf(pod, container, image);
        var rights = RightsOf(pod, container);
        environment.TryAdd("HOME", user.Home);
        if (container.Tty == true) environment.TryAdd("TERM", "xterm");
        foreach (var left in Directory.EnumerateDirectories(Path.GetDirectoryName(stem)!, "*" + RootSuffix))
        {
            FolderRemoval.Delete(left);
        }

        if (!store.TryUse(image, directory.LayerNote))
        {
            throw new IOException($"image {image.Name} was removed a moment ago; it is pulled again");
        }

        // Of an attempt that a crash of the agent interrupted.
        GroupOf(stem).Remove();
        var limits = (container.Resources?.Limits ?? new Dictionary<string, string>())
            .Where(limit => limit.Key is "cpu" or "memory" && !Quantity.Parse(limit.Value).IsZero)
            .ToDictionary(limit => limit.Key, limit => Quantity.Parse(limit.Value));
        return Inputs.Start(container, new()
        {
            LayerRoot = store.Layers,
            Layers = image.Layers,
            Writable = stem + RootSuffix,
            WritesInMemory = _isInMemory.Value,
            Words = words,
            Variables = environment,
            WorkingDirectory = container.WorkingDir is { Length: > 0 } wanted ? wanted
                : image.Program.WorkingDirectory is { Length: > 0 } own ? Path.GetFullPath(own, "/") : "/",
            User = user,
            Rights = rights,
            IsRootReadOnly = container.SecurityContext?.ReadOnlyRootFilesystem == true,
            Target = target,
            HostName = NameFiles.HostNameOf(pod),
            Network = network?.File,
            Groups = [.. GroupOf(stem).LimitProcesses().Union(limits.Count == 0 ? [] : Bound(container, stem, limits))],
            Mounts = [.. mounts],
        }, stem);
    }

    /// <summary>Whether an ended container was killed because it reached its limit of memory.</summary>
    public static bool RanOutOfMemory(string stem) => GroupOf(stem).RanOutOfMemory();

    /// <summary>Removes what an ended container wrote, and its limits.</summary>
    public static void CleanUp(string stem)
    {
        GroupOf(stem).Remove();
        try
        {
            FolderRemoval.Delete(stem + RootSuffix);
        }
        catch (IOException)
        {
            // The end must be told all the same; the next start, or the end of the pod, removes the rest.
            return;
        }
    }

    /// <summary>The signal by which the image's program wants to be asked to end.</summary>
    public int StopSignalOf(Container container)
    {
        try
        {
            return SignalNumber(store.Find(ImageReference.Parse(container.Image ?? ""))?.Program.StopSignal);
        }
        catch (FormatException)
        {
            // The pod was changed since: an image may be.
            return Native.SigTerm;
        }
    }

    /// <summary>Whether a pod runs its images. Null: it says something else.</summary>
    public bool? RunsImages(Pod pod) => choice.Find(pod);

    public void Forget(Pod pod)
    {
        images.Forget(pod);
        choice.Forget(pod);
    }

    public ValueTask DisposeAsync() => images.DisposeAsync();

    internal static int SignalNumber(string? name) => name?.ToUpperInvariant() switch
    {
        "SIGHUP" or "HUP" or "1" => 1,
        "SIGINT" or "INT" or "2" => 2,
        "SIGQUIT" or "QUIT" or "3" => 3,
        "SIGKILL" or "KILL" or "9" => Native.SigKill,
        "SIGUSR1" or "USR1" or "10" => 10,
        "SIGUSR2" or "USR2" or "12" => 12,
        "SIGWINCH" or "WINCH" or "28" => 28,
        { } real when real.StartsWith("SIGRTMIN+", StringComparison.Ordinal)
            && int.TryParse(real["SIGRTMIN+".Length..], NumberStyles.None, CultureInfo.InvariantCulture, out var more)
            && more <= 30 => 34 + more,
        _ => Native.SigTerm,
    };

    private static IReadOnlyList<string> Bound(
        Container container, string stem, Dictionary<string, Quantity> limits)
    {
        try
        {
            return GroupOf(stem).Make(limits);
        }
        catch (Exception refused) when (refused is IOException or UnauthorizedAccessException)
        {
            throw new IOException($"the limits of container {container.Name} cannot be enforced on this machine; leave "
                + $"out resources.limits to run it all the same: {refused.Message}", refused);
        }
    }

    // The last parts of the path: pod, "logs", container, attempt.
    private static ControlGroup GroupOf(string stem) =>
        new(stem.Split('/') is [.., var pod, _, var container, var attempt] ? $"{pod}-{container}-{attempt}" : stem);

    /// <exception cref="ConfigurationMissingException">The container asks for what does not exist.</exception>
    public static ContainerRights RightsOf(Pod pod, Container container)
    {
        try
        {
            return ContainerRights.Of(pod, container);
        }
        catch (FormatException unknown)
        {
            throw new ConfigurationMissingException($"container {container.Name}: {unknown.Message}");
        }
    }

    private ContainerUser UserOf(Pod pod, Container container, StoredImage image)
    {
        var (own, shared) = (container.SecurityContext, pod.Spec.SecurityContext);
        var wanted = own?.RunAsUser ?? shared?.RunAsUser;
        string? Read(string path) => image.Layers.Reverse()
            .Select(layer => UnpackedLayer.ReadText(Path.Combine(store.Layers, layer), path))
            .FirstOrDefault(text => text is not null);
        ContainerUser user;
        try
        {
            user = ContainerUser.Resolve(
                wanted?.ToString(CultureInfo.InvariantCulture) ?? image.Program.User ?? "",
                (uint?)(own?.RunAsGroup ?? shared?.RunAsGroup), Read("etc/passwd"), Read("etc/group"));
        }
        catch (FormatException unknown)
        {
            throw new ConfigurationMissingException($"image {container.Image}: {unknown.Message}");
        }

        RunAs.RequireAllowed(pod, container, user.User);
        return user with { Groups = [.. user.Groups.Union(RunAs.GroupsOf(pod))] };
    }
}
