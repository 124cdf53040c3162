using System.Runtime.InteropServices;

namespace ControlPlane.Agent.Runtimes.Containers;

/// <summary>
/// The <c>RuntimeDefault</c> seccomp profile: a BPF program that denies the system calls most often used in container
/// escapes, except those that a dropped capability already denies.
/// </summary>
internal static class SeccompFilter
{
    public const int InstructionBytes = 8;

    private const ushort Load = 0x20, IfEqual = 0x15, IfAnyBit = 0x45, Return = 6;
    private const uint SyscallOffset = 0, ArchOffset = 4, FirstArgumentOffset = 16;
    private const uint Allow = 0x7fff0000, NotPermitted = 0x50001, NotImplemented = 0x50026;
    private const uint X32SyscallBit = 0x40000000, CloneNewUser = 0x10000000;
    private const uint KernelCryptoFamily = 38, VirtualMachineFamily = 40;

    private static readonly SystemCall[] Denied =
    [
        SystemCall.AddKey, SystemCall.RequestKey, SystemCall.Keyctl, SystemCall.UserFaultFd,
        SystemCall.IoUringSetup,
    ];

    private static readonly (SystemCall Call, string Capability)[] DeniedWithoutCapability =
        [(SystemCall.Bpf, "BPF"), (SystemCall.PerfEventOpen, "PERFMON"), (SystemCall.Syslog, "SYSLOG")];

    /// <summary>Builds the filter as classic BPF instructions.</summary>
    public static byte[] Build(ContainerSecurity security)
    {
        // Check the architecture first: 32-bit binaries use other syscall numbers and would bypass the filter.
        List<Instruction> program =
        [
            new(Load, 0, 0, ArchOffset), new(IfEqual, 1, 0, CpuArchitecture.OfHost.AuditArch),
            new(Return, 0, 0, NotImplemented),
            new(Load, 0, 0, SyscallOffset), .. ReturnIf(IfAnyBit, X32SyscallBit, NotImplemented),
            .. Denied.SelectMany(call => ReturnIf(IfEqual, call.Number, NotPermitted)),

            // As in containerd's profile. AF_VSOCK ignores network namespaces, and AF_ALG has had exploitable flaws.
            new(IfEqual, 0, 6, SystemCall.Socket.Number), new(Load, 0, 0, FirstArgumentOffset),
            .. ReturnIf(IfEqual, KernelCryptoFamily, NotPermitted),
            .. ReturnIf(IfEqual, VirtualMachineFamily, NotPermitted),
            new(Return, 0, 0, Allow),
        ];
        if (!security.Has("SYS_ADMIN"))
        {
            program.AddRange(DeniedWithoutCapability.Where(row => !security.Has(row.Capability))
                .SelectMany(row => ReturnIf(IfEqual, row.Call.Number, NotPermitted)));

            // A new user namespace grants all capabilities. seccomp cannot inspect the flags of clone3, so return
            // ENOSYS, which makes libc fall back to clone.
            program.AddRange(
            [
                .. ReturnIf(IfEqual, SystemCall.Clone3.Number, NotImplemented),
                new(IfEqual, 1, 0, SystemCall.Clone.Number), new(IfEqual, 0, 3, SystemCall.Unshare.Number),
                new(Load, 0, 0, FirstArgumentOffset), .. ReturnIf(IfAnyBit, CloneNewUser, NotPermitted),
            ]);
        }

        program.Add(new(Return, 0, 0, Allow));
        return MemoryMarshal.AsBytes(CollectionsMarshal.AsSpan(program)).ToArray();
    }

    private static Instruction[] ReturnIf(ushort test, uint value, uint action) =>
        [new(test, 0, 1, value), new(Return, 0, 0, action)];

    private readonly record struct Instruction(ushort Code, byte SkipIfTrue, byte SkipIfFalse, uint Value);
}
