using System.Collections.Immutable;
using System.ComponentModel;
using System.Diagnostics;
using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;
using System.Security.Cryptography;
using System.Text;

namespace ControlPlane.PluginHosting;

/// <summary>
/// The directory and the Unix user of one running plug-in. Under root, the plug-in gets a UID of its own and a mount
/// namespace in which the data directory is empty (ADR 43).
/// </summary>
internal sealed class PluginSandbox : IAsyncDisposable
{
    // Outside the data directory, whose parents are often closed to other users. All servers of a host share it.
    private const string SharedRoot = "/var/lib/controlplane-plugins";

    // A range that systemd's conventions leave unused, and that fits into a container's 65,536 UIDs.
    private const int UserMin = 60706, UserCount = 478;

    private const string SystemPath = "/usr/sbin:/usr/bin:/sbin:/bin";

    private const string HideScript =
        $"""PATH={SystemPath} mount -t tmpfs -o ro,mode=0,size=4k hidden "$0" && exec "$@" """;

    private const UnixFileMode Private = UnixFileMode.UserRead | UnixFileMode.UserWrite | UnixFileMode.UserExecute;

    // Holds an flock, which reserves the UID.
    private readonly FileStream? _reservation;
    private readonly int? _user;
    private ImmutableArray<string> _prefix = [];

    private PluginSandbox(string root, int? user = null, FileStream? reservation = null)
    {
        Root = root;
        _user = user;
        _reservation = reservation;
    }

    /// <summary>The directory of everything that the plug-in reads. It is deleted on disposal.</summary>
    public string Root { get; }

    /// <summary>The directory of the plug-in's build.</summary>
    public string Files => Path.Combine(Root, "files");

    /// <summary>The directory that the plug-in can write.</summary>
    public string Home => Path.Combine(Root, "home");

    /// <summary>The command line that precedes <c>plugin run</c>. Set by <see cref="SealAsync"/>.</summary>
    public ImmutableArray<string> Command { get; private set; } = [Environment.ProcessPath!];

    /// <summary>Describes the isolation to users.</summary>
    public string Description { get; private set; } = "the server's user";

    /// <summary>Whether this process is root and has the plug-ins' UIDs, which a user namespace may lack.</summary>
    public static bool CanSwitchUser => Environment.IsPrivilegedProcess && OperatingSystem.IsLinux()
        && File.ReadLines("/proc/self/uid_map")
            .Select(line => line.Split(' ', StringSplitOptions.RemoveEmptyEntries).Select(long.Parse).ToArray())
            .Any(range => range[0] <= UserMin && range[0] + range[2] >= UserMin + UserCount);

    /// <summary>Creates an empty sandbox for a plug-in that runs as the server's user.</summary>
    public static Task<PluginSandbox> CreateAsync(string directory) => new PluginSandbox(directory).ResetAsync();

    /// <summary>Creates an empty sandbox with a UID that no other plug-in on this host has.</summary>
    /// <exception cref="IOException">No UID is free, or the directory cannot be created.</exception>
    public static async Task<PluginSandbox> CreateForNewUserAsync(string plugin)
    {
        Directory.CreateDirectory(SharedRoot, Private);
        File.SetUnixFileMode(SharedRoot, Private | UnixFileMode.GroupExecute | UnixFileMode.OtherExecute);
        // Delete what killed servers have left.
        foreach (var directory in Directory.GetDirectories(SharedRoot))
        {
            if (int.TryParse(Path.GetFileName(directory), out var user) && TryReserve(user) is { } abandoned)
            {
                await abandoned.DisposeAsync();
            }
        }

        var assigned = new[] { "/etc/passwd", "/etc/group" }.Where(File.Exists).SelectMany(File.ReadLines)
            .Select(line => line.Split(':').ElementAtOrDefault(2)).ToHashSet();
        // Start at a hash of the name, so that a plug-in rarely gets a UID that another one had.
        var first = BitConverter.ToUInt16(SHA256.HashData(Encoding.UTF8.GetBytes(plugin)));
        foreach (var user in Enumerable.Range(first, UserCount).Select(index => UserMin + (index % UserCount)))
        {
            if (!assigned.Contains($"{user}") && TryReserve(user) is { } sandbox) return await sandbox.ResetAsync();
        }

        throw new IOException($"all {UserCount} UIDs for plug-ins, from {UserMin}, are in use; remove a plug-in");
    }

    /// <summary>Opens the sandbox to its user. Call it once, after unpacking the files.</summary>
    /// <exception cref="IOException">The process cannot switch to the user.</exception>
    public async Task SealAsync(string dataDirectory)
    {
        var isNative = !RuntimeFeature.IsDynamicCodeSupported;
        if (isNative) Command = [EmbeddedLoader.Unpack(Root)];
        if (_user is not { } user) return;
        // Without a new session, the plug-in could type into the server's terminal.
        _prefix =
        [
            Locate("setsid"), Locate("setpriv"), $"--reuid={user}", $"--regid={user}", "--clear-groups",
            "--no-new-privs", "--",
        ];
        string[] hide =
            [Locate("unshare"), "--mount", "--propagation=slave", "/bin/sh", "-c", HideScript, dataDirectory];
        await RequireAsync([.. _prefix, "/bin/sh", "-c", ":"]);
        // Mounting needs CAP_SYS_ADMIN, which root in a container often lacks. File modes then protect the data.
        var isHidden = !Root.StartsWith(dataDirectory.TrimEnd('/') + '/', StringComparison.Ordinal)
            && await RunAsync([.. hide, "/bin/sh", "-c", ":"]) is null;
        if (isHidden) _prefix = [.. hide, .. _prefix];
        Description = isHidden ? $"UID {user} (data directory hidden)" : $"UID {user}";
        Command = [.. _prefix, .. isNative ? [.. Command] : await ReachBinaryAsync()];
        await RequireAsync([Locate("chmod"), "-R", "u=rwX,go=rX", .. Directory.GetFileSystemEntries(Root)]);
        File.SetUnixFileMode(Home, Private);
        await RequireAsync([Locate("chown"), $"{user}:{user}", Home]);
        await RequireAsync([Locate("chown"), $"0:{user}", Root]);
        File.SetUnixFileMode(Root, Private | UnixFileMode.GroupRead | UnixFileMode.GroupExecute);
    }

    /// <summary>Atomically writes a file that only the server and the plug-in can read.</summary>
    /// <returns>Its path.</returns>
    public string Write(string name, string content)
    {
        var path = Path.Combine(Root, name);
        // The mode of the directory keeps other users out.
        AtomicFile.Write(path, content, AtomicFile.OwnerOnly | UnixFileMode.OtherRead, Durability.ProcessCrash);
        return path;
    }

    public async ValueTask DisposeAsync()
    {
        await DeleteAsync(Root);
        if (_reservation is not null) await _reservation.DisposeAsync();
    }

    /// <summary>Deletes a directory if possible. Unlike .NET, rm is safe from a race with symbolic links.</summary>
    public static async Task DeleteAsync(string directory)
    {
        if (Directory.Exists(directory)) await RunAsync(["rm", "-rf", "--", directory]);
    }

    private static PluginSandbox? TryReserve(int user)
    {
        var root = Path.Combine(SharedRoot, $"{user}");
        try
        {
            return new(root, user, new FileStream($"{root}.lock", new FileStreamOptions
            {
                Mode = FileMode.OpenOrCreate,
                Access = FileAccess.Write,
                Share = FileShare.None,
                UnixCreateMode = UnixFileMode.UserRead | UnixFileMode.UserWrite,
            }));
        }
        catch (IOException) when (File.Exists($"{root}.lock"))
        {
            return null;
        }
    }

    private async Task<PluginSandbox> ResetAsync()
    {
        try
        {
            await DeleteAsync(Root);
            if (Directory.Exists(Root)) throw new IOException($"{Root} is in the way and cannot be deleted");
            Directory.CreateDirectory(Root, Private);
            Directory.CreateDirectory(Home, Private);
            return this;
        }
        catch
        {
            await DisposeAsync();
            throw;
        }
    }

    // The binary and .NET may be installed in a home directory. Copy what the plug-in's user cannot read.
    private async Task<string[]> ReachBinaryAsync()
    {
        var binary = Environment.ProcessPath!;
        var application = AppContext.BaseDirectory;
        const string Assembly = "controlplane.dll";
        if (!File.Exists(Path.Combine(application, Assembly)))
        {
            var file = Path.GetFileName(binary);
            return [await ReachAsync("server", Path.GetDirectoryName(binary)!, file, file)];
        }

        // Not the whole directory, which may also hold a data directory or a kubeconfig.
        string[] parts =
        [
            .. Directory.GetFileSystemEntries(application).Select(path => Path.GetFileName(path)).Where(name =>
                name is "controlplane" or "controlplane.deps.json" or "controlplane.runtimeconfig.json" or "runtimes"
                || Path.GetExtension(name) is ".dll" or ".so"),
        ];
        var runtime = RuntimeEnvironment.GetRuntimeDirectory();
        if (Path.GetRelativePath(application, runtime) == ".")
        {
            return [await ReachAsync("server", application, "controlplane", parts)];
        }

        var dotnet = Path.GetFullPath(Path.Combine(runtime, "..", "..", ".."));
        return
        [
            await ReachAsync("dotnet", dotnet, "dotnet", "dotnet", "host", "shared"),
            await ReachAsync("server", application, Assembly, parts),
        ];
    }

    /// <returns>The path of the file, or of its copy.</returns>
    private async Task<string> ReachAsync(string copyName, string directory, string file, params string[] parts)
    {
        var path = Path.Combine(directory, file);
        var test = file.EndsWith(".dll", StringComparison.Ordinal) ? "test -r \"$0\"" : "test -r \"$0\" -a -x \"$0\"";
        if (await RunAsync([.. _prefix, "/bin/sh", "-c", test, path]) is null) return path;
        var copy = Directory.CreateDirectory(Path.Combine(Root, copyName)).FullName;
        await RequireAsync([Locate("cp"), "-RL", "--", .. parts.Select(part => Path.Combine(directory, part)), copy]);
        return Path.Combine(copy, file);
    }

    private static string Locate(string program) =>
        Launcher.Find(program, SystemPath.Split(':'))
        ?? throw new IOException($"{program} is needed to run a plug-in as another user; install util-linux");

    private static async Task RequireAsync(string[] command)
    {
        if (await RunAsync(command) is { } error) throw new IOException($"cannot isolate the plug-in: {error}");
    }

    /// <returns>Null if the command succeeded, or else its error output.</returns>
    private static async Task<string?> RunAsync(string[] command)
    {
        try
        {
            var start = new ProcessStartInfo(command[0], command[1..]) { WorkingDirectory = "/" };
            var result = await Launcher.RunAsync(start, CancellationToken.None);
            return result.ExitCode == 0 ? null : result.Error.Trim();
        }
        catch (Win32Exception failure)
        {
            return failure.Message;
        }
    }
}
