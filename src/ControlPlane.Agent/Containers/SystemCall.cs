using ControlPlane.Agent.Linux;

namespace ControlPlane.Agent.Containers;

/// <summary>A system call and its numbers on x86-64 and arm64. A test checks them against the kernel headers.</summary>
internal sealed class SystemCall(string name, uint onX64, uint onArm64)
{
    public static readonly SystemCall Read = new("read", 0, 63);
    public static readonly SystemCall Write = new("write", 1, 64);
    public static readonly SystemCall Open = new("openat", 257, 56);
    public static readonly SystemCall OpenBelow = new("openat2", 437, 437);
    public static readonly SystemCall Close = new("close", 3, 57);
    public static readonly SystemCall CloseRange = new("close_range", 436, 436);
    public static readonly SystemCall Poll = new("ppoll", 271, 73);
    public static readonly SystemCall Duplicate = new("dup3", 292, 24);
    public static readonly SystemCall ControlDescriptor = new("fcntl", 72, 25);
    public static readonly SystemCall ControlDevice = new("ioctl", 16, 29);
    public static readonly SystemCall ChangeFolder = new("chdir", 80, 49);
    public static readonly SystemCall ChangeToOpenFolder = new("fchdir", 81, 50);
    public static readonly SystemCall MakeFolder = new("mkdirat", 258, 34);
    public static readonly SystemCall MakeLink = new("symlinkat", 266, 36);
    public static readonly SystemCall MakeNode = new("mknodat", 259, 33);
    public static readonly SystemCall ChangeMode = new("fchmodat", 268, 53);
    public static readonly SystemCall ChangeOwnerOfOpen = new("fchown", 93, 55);
    public static readonly SystemCall SetFileMask = new("umask", 95, 166);
    public static readonly SystemCall Mount = new("mount", 165, 40);
    public static readonly SystemCall Unmount = new("umount2", 166, 39);
    public static readonly SystemCall CopyMounts = new("open_tree", 428, 428);
    public static readonly SystemCall AttachMounts = new("move_mount", 429, 429);
    public static readonly SystemCall OpenFileSystem = new("fsopen", 430, 430);
    public static readonly SystemCall ConfigureFileSystem = new("fsconfig", 431, 431);
    public static readonly SystemCall MountFileSystem = new("fsmount", 432, 432);
    public static readonly SystemCall SetRoot = new("pivot_root", 155, 41);
    public static readonly SystemCall Clone = new("clone", 56, 220);
    public static readonly SystemCall Clone3 = new("clone3", 435, 435);
    public static readonly SystemCall Unshare = new("unshare", 272, 97);
    public static readonly SystemCall EnterNamespace = new("setns", 308, 268);
    public static readonly SystemCall SetHostName = new("sethostname", 170, 161);
    public static readonly SystemCall Execute = new("execve", 59, 221);
    public static readonly SystemCall Wait = new("wait4", 61, 260);
    public static readonly SystemCall ExitAll = new("exit_group", 231, 94);
    public static readonly SystemCall NewSession = new("setsid", 112, 157);
    public static readonly SystemCall SetProcessGroup = new("setpgid", 109, 154);
    public static readonly SystemCall SetSignalAction = new("rt_sigaction", 13, 134);
    public static readonly SystemCall SetSignalMask = new("rt_sigprocmask", 14, 135);
    public static readonly SystemCall SetGroups = new("setgroups", 116, 159);
    public static readonly SystemCall SetUser = new("setresuid", 117, 147);
    public static readonly SystemCall SetGroup = new("setresgid", 119, 149);
    public static readonly SystemCall SetLimit = new("prlimit64", 302, 261);
    public static readonly SystemCall ControlProcess = new("prctl", 157, 167);
    public static readonly SystemCall FilterCalls = new("seccomp", 317, 277);
    public static readonly SystemCall ReadKernelLog = new("syslog", 103, 116);
    public static readonly SystemCall AddKey = new("add_key", 248, 217);
    public static readonly SystemCall RequestKey = new("request_key", 249, 218);
    public static readonly SystemCall ControlKeys = new("keyctl", 250, 219);
    public static readonly SystemCall OpenCounter = new("perf_event_open", 298, 241);
    public static readonly SystemCall Bpf = new("bpf", 321, 280);
    public static readonly SystemCall HandlePageFaults = new("userfaultfd", 323, 282);
    public static readonly SystemCall SetUpRing = new("io_uring_setup", 425, 425);

    /// <summary>The kernel's name for the call.</summary>
    public string Name => name;

    public uint OnX64 => onX64;

    public uint OnArm64 => onArm64;

    /// <summary>The number on this host.</summary>
    public uint Number => Native.IsArm64 ? OnArm64 : OnX64;
}
