using ControlPlane.Agent.Linux;

namespace ControlPlane.Agent.Runtimes.Containers;

/// <summary>A system call and its numbers on x86-64 and arm64. A test checks them against the kernel headers.</summary>
internal sealed class SystemCall(string name, uint onX64, uint onArm64)
{
    public static readonly SystemCall Read = new("read", 0, 63);
    public static readonly SystemCall Write = new("write", 1, 64);
    public static readonly SystemCall OpenAt = new("openat", 257, 56);
    public static readonly SystemCall OpenAt2 = new("openat2", 437, 437);
    public static readonly SystemCall Close = new("close", 3, 57);
    public static readonly SystemCall CloseRange = new("close_range", 436, 436);
    public static readonly SystemCall Poll = new("ppoll", 271, 73);
    public static readonly SystemCall EpollCreate = new("epoll_create1", 291, 20);
    public static readonly SystemCall EpollControl = new("epoll_ctl", 233, 21);
    public static readonly SystemCall EpollWait = new("epoll_pwait", 281, 22);
    public static readonly SystemCall Seek = new("lseek", 8, 62);
    public static readonly SystemCall GetTime = new("clock_gettime", 228, 113);
    public static readonly SystemCall Dup3 = new("dup3", 292, 24);
    public static readonly SystemCall Fcntl = new("fcntl", 72, 25);
    public static readonly SystemCall Ioctl = new("ioctl", 16, 29);
    public static readonly SystemCall Chdir = new("chdir", 80, 49);
    public static readonly SystemCall Fchdir = new("fchdir", 81, 50);
    public static readonly SystemCall MkdirAt = new("mkdirat", 258, 34);
    public static readonly SystemCall SymlinkAt = new("symlinkat", 266, 36);
    public static readonly SystemCall MknodAt = new("mknodat", 259, 33);
    public static readonly SystemCall FchmodAt = new("fchmodat", 268, 53);
    public static readonly SystemCall Fchown = new("fchown", 93, 55);
    public static readonly SystemCall Umask = new("umask", 95, 166);
    public static readonly SystemCall Mount = new("mount", 165, 40);
    public static readonly SystemCall Unmount = new("umount2", 166, 39);
    public static readonly SystemCall OpenTree = new("open_tree", 428, 428);
    public static readonly SystemCall MoveMount = new("move_mount", 429, 429);
    public static readonly SystemCall FsOpen = new("fsopen", 430, 430);
    public static readonly SystemCall FsConfig = new("fsconfig", 431, 431);
    public static readonly SystemCall FsMount = new("fsmount", 432, 432);
    public static readonly SystemCall PivotRoot = new("pivot_root", 155, 41);
    public static readonly SystemCall Socket = new("socket", 41, 198);
    public static readonly SystemCall Clone = new("clone", 56, 220);
    public static readonly SystemCall Clone3 = new("clone3", 435, 435);
    public static readonly SystemCall Unshare = new("unshare", 272, 97);
    public static readonly SystemCall SetNs = new("setns", 308, 268);
    public static readonly SystemCall SetHostName = new("sethostname", 170, 161);
    public static readonly SystemCall Execve = new("execve", 59, 221);
    public static readonly SystemCall Wait4 = new("wait4", 61, 260);
    public static readonly SystemCall WaitId = new("waitid", 247, 95);
    public static readonly SystemCall Kill = new("kill", 62, 129);
    public static readonly SystemCall WaitForSignal = new("rt_sigtimedwait", 128, 137);
    public static readonly SystemCall ExitGroup = new("exit_group", 231, 94);
    public static readonly SystemCall SetSid = new("setsid", 112, 157);
    public static readonly SystemCall SetProcessGroup = new("setpgid", 109, 154);
    public static readonly SystemCall SetSignalAction = new("rt_sigaction", 13, 134);
    public static readonly SystemCall SetSignalMask = new("rt_sigprocmask", 14, 135);
    public static readonly SystemCall SetGroups = new("setgroups", 116, 159);
    public static readonly SystemCall SetResUid = new("setresuid", 117, 147);
    public static readonly SystemCall SetResGid = new("setresgid", 119, 149);
    public static readonly SystemCall Prlimit = new("prlimit64", 302, 261);
    public static readonly SystemCall Prctl = new("prctl", 157, 167);
    public static readonly SystemCall Seccomp = new("seccomp", 317, 277);
    public static readonly SystemCall Syslog = new("syslog", 103, 116);
    public static readonly SystemCall AddKey = new("add_key", 248, 217);
    public static readonly SystemCall RequestKey = new("request_key", 249, 218);
    public static readonly SystemCall Keyctl = new("keyctl", 250, 219);
    public static readonly SystemCall PerfEventOpen = new("perf_event_open", 298, 241);
    public static readonly SystemCall Bpf = new("bpf", 321, 280);
    public static readonly SystemCall UserFaultFd = new("userfaultfd", 323, 282);
    public static readonly SystemCall IoUringSetup = new("io_uring_setup", 425, 425);

    /// <summary>The kernel's name for the call.</summary>
    public string Name => name;

    public uint OnX64 => onX64;

    public uint OnArm64 => onArm64;

    /// <summary>The number on this host.</summary>
    public uint Number => Native.IsArm64 ? OnArm64 : OnX64;
}
