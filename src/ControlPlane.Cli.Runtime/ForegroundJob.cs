using System.Globalization;
using System.Runtime.InteropServices;

namespace ControlPlane.Cli.Runtime;

/// <summary>Distinguishes a typed command from a script's, although both have the terminal.</summary>
/// <remarks>
/// An interactive shell makes each command the leader of a new process group, and puts that group in the foreground.
/// A script's commands stay in the script's group.
/// </remarks>
internal static class ForegroundJob
{
    /// <summary>Returns whether a user typed this command. Standard input and error must be the terminal.</summary>
    public static bool IsTyped()
    {
        if (!OperatingSystem.IsWindows()) return IsLedByThisProcess();
        if (Environment.GetCommandLineArgs() is not [_, var firstArgument, ..]) return false;
        var program = Path.GetFileNameWithoutExtension(Environment.ProcessPath) ?? "controlplane";
        return WindowsConsole.Read().ShowsTyped(program, firstArgument);
    }

    // Whether this process, or the sudo that started it, leads its terminal's foreground process group.
    private static bool IsLedByThisProcess()
    {
        // Without use_pty, sudo remains the leader. With it, every command leads a group on a new terminal, even a
        // script's, and its parent is a second sudo process. In both cases, only the outermost sudo shows who ran it.
        ProcessStatus? sudo = null;
        var ancestor = ProcessStatus.Find(GetParentId());
        while (ancestor is { Name: "sudo" or "sudo-rs" })
        {
            sudo = ancestor;
            ancestor = ProcessStatus.Find(ancestor.ParentId);
        }

        return sudo is null ? GetForegroundGroup(descriptor: 0) == Environment.ProcessId : sudo.IsForegroundLeader;
    }

    [DllImport("libc", EntryPoint = "getppid")]
    private static extern int GetParentId();

    [DllImport("libc", EntryPoint = "tcgetpgrp")]
    private static extern int GetForegroundGroup(int descriptor);

    private sealed record ProcessStatus(string Name, int ParentId, bool IsForegroundLeader)
    {
        /// <summary>Returns null if the process has exited or is hidden, or if this is not Linux.</summary>
        public static ProcessStatus? Find(int id)
        {
            string line;
            try
            {
                line = File.ReadAllText(string.Create(CultureInfo.InvariantCulture, $"/proc/{id}/stat"));
            }
            catch (Exception gone) when (gone is IOException or UnauthorizedAccessException)
            {
                return null;
            }

            // "pid (comm) state ppid pgrp session tty_nr tpgid …". The name may contain spaces and parentheses.
            var nameEnd = line.LastIndexOf(')');
            var name = line[(line.IndexOf('(') + 1)..nameEnd];
            var fields = line[(nameEnd + 2)..].Split(' ');
            var parentId = int.Parse(fields[1], CultureInfo.InvariantCulture);
            var foregroundGroup = int.Parse(fields[5], CultureInfo.InvariantCulture);
            return new ProcessStatus(name, parentId, foregroundGroup == id);
        }
    }
}
