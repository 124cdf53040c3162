using System.Globalization;
using ControlPlane.Agent.Linux;

namespace ControlPlane.Agent.Processes;

/// <summary>The small shell between the agent and a container's program. It exists for one reason: the agent may end
/// and come back, and only a parent learns an exit code. The shim is that parent; it writes the code to a file, so a
/// Job that finished while the agent was being upgraded counts as finished. It leads the session, survives the signals
/// that are sent to the group, and adds nothing to the program's environment.
/// <code>
/// &lt;attempt&gt;.pid    the shim's pid, decimal, newline: written before the program starts
/// &lt;attempt&gt;.exit   the exit code (128 + signal for a signal), decimal, newline: written after the program ended
/// &lt;attempt&gt;.err    what the shell itself had to say, such as "Exec format error"
/// &lt;attempt&gt;.log    the program's output, raw
/// &lt;attempt&gt;.reader the pid of the process that writes the log
/// </code>
/// The program's output is a pipe, and a second small process copies it to the log: a program that opens
/// <c>/dev/stdout</c> by name would else open the
/// log itself, and empty it. That reader, too, goes on without the agent, and ends when the last writer has.</summary>
internal static class Shim
{
    public const string Shell = "/bin/sh";

    // Handlers, not ignores: handlers are reset when the program is executed, ignored signals would stay ignored in it.
    // The program runs in the foreground of the script, so that the shell waits for it whatever signal arrives.
    // Descriptor 3 is the log: the program's errors go there, the shell's own remarks ("Terminated") do not. Hence the
    // subshell: a shell that redirected for the command itself would still be redirected when it remarks.
    private const string Script =
        """
        trap : HUP INT QUIT USR1 USR2 PIPE ALRM TERM
        umask 022
        echo $$ >"$0.pid"
        (RUN)
        code=$?
        echo $code >"$0.exit"
        exit $code
        """;

    // A write that fails (a full disk) loses what was read, and the program waits; if the reader ended, the program
    // would be killed by its next write.
    private const string ReaderScript = "until cat; do sleep 1; done";

    // Runs inside the new mount namespace; every triple is source, target, and "shadow", "ro" or "rw". The working
    // directory and the program follow "--". --rbind takes along what was mounted below the source before.
    private const string MountScript =
        """
        path=$PATH; PATH=/usr/sbin:/usr/bin:/sbin:/bin
        shadow() (
          mount -t tmpfs -o mode=755 shadow "$1" && mount --make-unbindable "$1" && cd "$1" || exit
          for entry in "${2%/}"/* "${2%/}"/.[!.]*; do
            name=./${entry##*/}
            if [ -L "$entry" ]; then cp -P "$entry" "$name"
            elif [ -d "$entry" ]; then mkdir "$name" && mount --rbind "$entry" "$name"
            elif [ -e "$entry" ]; then : >"$name" && mount --bind "$entry" "$name"
            fi
          done
          mount --make-private "$1"
          if [ "$2" != / ]; then mount -n --move "$1" "$2"
          else mkdir .old && pivot_root . .old && umount -n -l /.old && rmdir /.old
          fi
        )
        while [ "$3" = shadow ] && [ "$1" != -- ]; do
          shadow "$1" "$2" && cd "$PWD" || exit 126
          shift 3
        done
        while [ "$1" != -- ]; do
          if [ -d "$1" ]; then mkdir -p "$2"; else mkdir -p "${2%/*}"; [ -e "$2" ] || : >"$2"; fi &&
          mount --rbind "$1" "$2" || exit 126
          if [ "$3" = ro ]; then mount -o remount,bind,ro "$2" || exit 126; fi
          shift 3
        done
        [ -z "$2" ] || cd "$2" || exit 126
        shift 2
        PATH=$path
        exec "$@" 2>&3 3>&-
        """;

    /// <summary>A shell that hands on variables whose names are none of a shell's own, such as <c>db.password</c>;
    /// null: there is none. The plain one drops them, and given as words of a command line their values could be read
    /// by every user of the machine.</summary>
    public static string? ThoroughShell { get; } = new[] { "/bin/bash", "/usr/bin/bash" }.FirstOrDefault(File.Exists);

    /// <summary>The path of util-linux's unshare, or null.</summary>
    public static string? UnsharePath { get; } =
        new[] { "/usr/bin/unshare", "/bin/unshare" }.FirstOrDefault(File.Exists);

    /// <summary>The argument vector that runs a program under the shim.</summary>
    /// <param name="stem">The path of the attempt's files without extension; it is unique for ever, and so the identity
    /// of the process (<see cref="IsAt"/>).</param>
    /// <param name="program">Absolute path first: a bare name could be one of the shell's own commands.</param>
    /// <param name="mounts">What the program sees elsewhere than it lies; needs root and util-linux.</param>
    /// <param name="workingDirectory">As the program sees it, "" to stay where the shim starts; used only with
    /// mounts.</param>
    /// <param name="shell"><see cref="Shell"/> or <see cref="ThoroughShell"/>, which must not run what the program's
    /// variables name (<c>BASH_ENV</c>).</param>
    /// <param name="cgroups">The files by which the program joins its cgroup. The shim stays outside, so it survives
    /// an OOM kill and records the exit code.</param>
    /// <param name="shadows">See <see cref="Sandbox.Shadows"/>.</param>
    public static List<string> Arguments(string stem, IReadOnlyList<string> program, IReadOnlyList<BindMount> shadows,
        IReadOnlyList<BindMount> mounts, string workingDirectory, string shell, IReadOnlyList<string> cgroups,
        int oomScore)
    {
        Invariant.That(program[0].Contains('/'));
        var start = ScriptPrefix(shell);

        // A negative score needs CAP_SYS_RESOURCE.
        var join = JoinCommands(cgroups)
            + string.Create(CultureInfo.InvariantCulture, $"echo {oomScore} 2>/dev/null >/proc/self/oom_score_adj; ");

        // The inner shell's own errors must not reach the log: its standard error is the shim's, and the program's is
        // descriptor 3.
        var run = $"{join}exec \"$@\"{(mounts.Count > 0 ? "" : " 2>&3 3>&-")}";
        List<string> arguments = [.. start, Script.Replace("RUN", run, StringComparison.Ordinal), stem];
        if (mounts.Count > 0)
        {
            var unshare = UnsharePath ?? throw new InvalidOperationException("mounts without unshare");
            var propagation = mounts.Any(mount => mount.Propagation != MountPropagation.None) ? "slave" : "private";
            arguments.AddRange([unshare, "--mount", $"--propagation={propagation}", .. start, MountScript, "mounts"]);
            foreach (var shadow in shadows) arguments.AddRange([shadow.Source, shadow.Target, "shadow"]);
            foreach (var mount in mounts)
            {
                arguments.AddRange([mount.Source, mount.Target, mount.IsReadOnly ? "ro" : "rw"]);
            }

            arguments.AddRange(["--", workingDirectory]);
        }

        arguments.AddRange(program);
        return arguments;
    }

    /// <summary>The words to put before a command line so that it runs in a container's cgroup.</summary>
    public static List<string> JoinPrefix(IReadOnlyList<string> cgroups) =>
        [.. ScriptPrefix(ThoroughShell ?? Shell), $"{JoinCommands(cgroups)}exec \"$@\"", "join"];

    /// <summary>The argument vector of the process that copies a run's output to its log.</summary>
    public static List<string> ReaderArguments(string stem) => [Shell, "-c", ReaderScript, stem];

    /// <summary>Whether a shim is still making its program's mounts, or has yet to begin with them.</summary>
    public static bool IsMounting(int pid)
    {
        try
        {
            // A command line is empty for a moment while a process becomes another program.
            static bool IsBefore(string process) => File.ReadAllText($"/proc/{process}/cmdline") is var line
                && (line.Length == 0 || line.Contains(MountScript, StringComparison.Ordinal));
            var child = File.ReadAllText($"/proc/{pid}/task/{pid}/children").Split(' ')[0];
            return IsBefore(child.Length > 0 ? child : $"{pid}");
        }
        catch (Exception ended) when (ended is IOException or UnauthorizedAccessException)
        {
            return false;
        }
    }

    /// <summary>The pid of a run's reader, or null.</summary>
    public static int? ReadReaderPid(string stem) => ReadNumber(stem + ".reader");

    /// <summary>The pid the shim wrote, or null when it has not started.</summary>
    public static int? ReadPid(string stem) => ReadNumber(stem + ".pid");

    /// <summary>The exit code the shim wrote, or null when the program has not ended, or the shim was killed
    /// first.</summary>
    public static int? ReadExitCode(string stem) => ReadNumber(stem + ".exit");

    /// <summary>Whether the process of that pid is this attempt's shim: pids are used again, the path in its command
    /// line is not.</summary>
    public static bool IsAt(int pid, string stem)
    {
        try
        {
            return File.ReadAllText($"/proc/{pid.ToString(CultureInfo.InvariantCulture)}/cmdline")
                .Split('\0').Contains(stem);
        }
        catch (Exception exception) when (exception is IOException or UnauthorizedAccessException)
        {
            return false;
        }
    }

    private static string[] ScriptPrefix(string shell) => shell == Shell ? [shell, "-c"] : [shell, "-p", "-c"];

    // The names of cgroups contain no quotes.
    private static string JoinCommands(IReadOnlyList<string> cgroups) =>
        string.Concat(cgroups.Select(file => $"echo 0 >'{file}'; "));

    private static int? ReadNumber(string path)
    {
        if (!File.Exists(path)) return null;
        var text = File.ReadAllText(path);

        // Without its newline the number may be cut.
        return text.EndsWith('\n')
            && int.TryParse(text, NumberStyles.Integer, CultureInfo.InvariantCulture, out var number) ? number : null;
    }
}
