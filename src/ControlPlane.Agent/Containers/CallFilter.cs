using System.Runtime.InteropServices;

namespace ControlPlane.Agent.Containers;

/// <summary>
/// The <c>RuntimeDefault</c> seccomp profile: a BPF program that denies the system calls most often used in container
/// escapes, except those that a dropped capability already denies.
/// </summary>
internal static class CallFilter
{
    public const int InstructionBytes = 8;

    private const ushort Load = 0x20, IfEqual = 0x15, IfAnyBit = 0x45, Return = 6;
    private const uint NumberAt = 0, ProcessorAt = 4, FirstArgumentAt = 16;
    private const uint Allow = 0x7fff0000, NotPermitted = 0x50001, NoSuchCall = 0x50026;
    private const uint OfX32 = 0x40000000, NewUsers = 0x10000000;

    private static readonly SystemCall[] Refused =
    [
        SystemCall.AddKey, SystemCall.RequestKey, SystemCall.ControlKeys, SystemCall.HandlePageFaults,
        SystemCall.SetUpRing,
    ];

    private static readonly (SystemCall Call, string Capability)[] RefusedWithout =
        [(SystemCall.Bpf, "BPF"), (SystemCall.OpenCounter, "PERFMON"), (SystemCall.ReadKernelLog, "SYSLOG")];

    /// <summary>Builds the filter as classic BPF instructions.</summary>
    public static byte[] Of(ContainerRights rights)
    {
        // Check the architecture first: 32-bit binaries use other syscall numbers and would bypass the filter.
        List<Instruction> program =
        [
            new(Load, 0, 0, ProcessorAt), new(IfEqual, 1, 0, Processor.OfMachine.FilterNumber),
            new(Return, 0, 0, NoSuchCall),
            new(Load, 0, 0, NumberAt), .. Answer(IfAnyBit, OfX32, NoSuchCall),
            .. Refused.SelectMany(call => Answer(IfEqual, call.Number, NotPermitted)),
        ];
        if (!rights.Has("SYS_ADMIN"))
        {
            program.AddRange(RefusedWithout.Where(row => !rights.Has(row.Capability))
                .SelectMany(row => Answer(IfEqual, row.Call.Number, NotPermitted)));

            // A new user namespace grants all capabilities. seccomp cannot inspect the flags of clone3, so return
            // ENOSYS, which makes libc fall back to clone.
            program.AddRange(
            [
                .. Answer(IfEqual, SystemCall.Clone3.Number, NoSuchCall),
                new(IfEqual, 1, 0, SystemCall.Clone.Number), new(IfEqual, 0, 3, SystemCall.Unshare.Number),
                new(Load, 0, 0, FirstArgumentAt), .. Answer(IfAnyBit, NewUsers, NotPermitted),
            ]);
        }

        program.Add(new(Return, 0, 0, Allow));
        return MemoryMarshal.AsBytes(CollectionsMarshal.AsSpan(program)).ToArray();
    }

    private static Instruction[] Answer(ushort test, uint value, uint answer) =>
        [new(test, 0, 1, value), new(Return, 0, 0, answer)];

    private readonly record struct Instruction(ushort Code, byte SkipIfTrue, byte SkipIfFalse, uint Value);
}
