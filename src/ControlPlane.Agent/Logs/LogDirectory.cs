using ControlPlane.Agent.Linux;
using ControlPlane.Api.Kinds.Pods;
using Microsoft.Extensions.Logging;

namespace ControlPlane.Agent.Logs;

/// <summary>
/// The kubelet's log layout. Other agents may share it, so each records its own entries in its data directory:
/// <code>
/// &lt;root&gt;/pods/NAMESPACE_POD_UID/CONTAINER/ATTEMPT.log
/// &lt;root&gt;/containers/POD_NAMESPACE_CONTAINER-ID.log       a symlink to that file
/// &lt;data&gt;/log-exports/root                                the path of the root
/// &lt;data&gt;/log-exports/NAMESPACE_POD_UID/CONTAINER.ATTEMPT see CriLogWriter
/// </code>
/// </summary>
internal sealed record LogDirectory(string Data, string Root)
{
    public const string Standard = "/var/log", Disabled = "none";

    private const int NameCharsMax = 255;
    private const UnixFileMode OwnerOnly = AtomicFile.OwnerOnly | UnixFileMode.UserExecute;

    public string Pods => Path.Combine(Root, "pods");

    public string Containers => Path.Combine(Root, "containers");

    /// <summary>The names of this agent's directories in <see cref="Pods"/>.</summary>
    public IEnumerable<string> Entries =>
        Directory.Exists(Ledger) ? Directory.GetDirectories(Ledger).Select(path => Path.GetFileName(path)) : [];

    private string Ledger => LedgerOf(Data);

    /// <summary>Creates the directories, and deletes the agent's entries from a root that it no longer uses.</summary>
    /// <param name="wanted">Absolute, relative to <paramref name="data"/>, or <see cref="Disabled"/>.</param>
    /// <param name="fallback">Used without a <paramref name="wanted"/> root, if it is writable.</param>
    /// <exception cref="IOException">The wanted root is not writable.</exception>
    public static LogDirectory? Open(string data, string? wanted, string fallback = Disabled, ILogger? logger = null)
    {
        var root = wanted ?? fallback;
        var opened = root == Disabled
            ? null : new LogDirectory(data, Path.TrimEndingDirectorySeparator(Path.GetFullPath(root, data)));
        try
        {
            if (opened?.Root == data) throw new IOException("it is the agent's data directory");
            if (Find(data) is { } last && last != opened) last.Clear();
            opened?.CreateRoots();
            return opened;
        }
        catch (IOException full) when (full.HResult == FileSyscalls.ErrNoSpace)
        {
            logger?.LogWarning("cannot write container logs to {Root} until space is freed there", root);
            return opened;
        }
        catch (Exception denied) when (denied is IOException or UnauthorizedAccessException)
        {
            var message = $"cannot write container logs to {root}: {denied.Message.TrimEnd('.')}; "
                + $"set --log-dir to another directory, or to {Disabled}";
            if (wanted is not null) throw new IOException(message);
            logger?.LogWarning("{Message}", message);
            return null;
        }
    }

    /// <summary>Returns the directory that an agent last used, or null.</summary>
    public static LogDirectory? Find(string data) =>
        $"{LedgerOf(data)}/root" is var file && File.Exists(file) ? new(data, File.ReadAllText(file)) : null;

    public static string EntryOf(Pod pod) =>
        Shorten($"{pod.Metadata.Namespace}_{pod.Metadata.Name}", $"_{pod.Metadata.Uid}");

    public static string UidOf(string entry) => entry[(entry.LastIndexOf('_') + 1)..];

    /// <summary>Creates the file and link of a run, and deletes those before the previous run. Idempotent.</summary>
    public CriLogWriter Create(Pod pod, string container, int attempt, TimeProvider time)
    {
        CreateRoots();
        var cursors = Directory.CreateDirectory($"{Ledger}/{EntryOf(pod)}").FullName;
        var runs = Directory.CreateDirectory($"{Pods}/{EntryOf(pod)}/{container}").FullName;
        foreach (var file in Directory.GetFiles(runs))
        {
            if (!int.TryParse(Path.GetFileName(file).Split('.')[0], out var old) || old >= attempt - 1) continue;
            File.Delete(LinkOf(pod, container, old));
            File.Delete($"{cursors}/{container}.{old}");
            File.Delete(file);
        }

        var path = $"{runs}/{attempt}.log";
        var link = LinkOf(pod, container, attempt);
        File.AppendAllBytes(path, []);
        if (!File.Exists(link)) File.CreateSymbolicLink(link, path);
        return new(path, $"{cursors}/{container}.{attempt}", time);
    }

    /// <summary>Deletes the files and the link of one run.</summary>
    public void DeleteRun(Pod pod, string container, int attempt)
    {
        var runs = $"{Pods}/{EntryOf(pod)}/{container}";
        if (!Directory.Exists(runs)) return;
        File.Delete(LinkOf(pod, container, attempt));
        foreach (var file in Directory.GetFiles(runs, $"{attempt}.log*")) File.Delete(file);
    }

    public void Delete(IReadOnlyCollection<string> entries)
    {
        if (entries.Count == 0) return;
        var paths = entries.Select(entry => $"{Pods}/{entry}").ToHashSet();
        foreach (var link in Directory.Exists(Containers) ? new DirectoryInfo(Containers).GetFiles() : [])
        {
            if (paths.Contains(Path.GetDirectoryName(Path.GetDirectoryName(link.LinkTarget)) ?? "")) link.Delete();
        }

        foreach (var path in paths.Concat(entries.Select(entry => $"{Ledger}/{entry}"))) RecursiveDelete.Delete(path);
    }

    /// <summary>Deletes all of this agent's entries.</summary>
    public void Clear()
    {
        Delete([.. Entries]);
        RecursiveDelete.Delete(Ledger);
    }

    private static string LedgerOf(string data) => Path.Combine(data, "log-exports");

    private static string Shorten(string start, string end) =>
        start[..Math.Min(start.Length, NameCharsMax - end.Length)] + end;

    private string LinkOf(Pod pod, string container, int attempt)
    {
        var end = $"_{pod.Metadata.Namespace}_{container}-{ContainerId.Of(pod.Metadata.Uid, container, attempt)}.log";
        return Path.Combine(Containers, Shorten(pod.Metadata.Name, end));
    }

    // Sets the mode too, because a hostPath volume may have created them.
    private void CreateRoots()
    {
        foreach (var path in (string[])[Pods, Containers]) Directory.CreateDirectory(path).UnixFileMode = OwnerOnly;
        if (Find(Data) == this) return;
        Directory.CreateDirectory(Ledger, OwnerOnly);
        AtomicFile.Write($"{Ledger}/root", Root, AtomicFile.OwnerOnly, Durability.PowerLoss);
    }
}
