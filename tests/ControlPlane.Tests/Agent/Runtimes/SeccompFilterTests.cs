using System.Buffers.Binary;
using ControlPlane.Agent.Runtimes.Containers;

namespace ControlPlane.Tests.Agent.Runtimes;

public sealed class SeccompFilterTests
{
    private const uint Allow = 0x7fff0000, NotPermitted = 0x50001;

    [Theory]
    [InlineData(1, Allow)]
    [InlineData(2, Allow)]
    [InlineData(16, Allow)]
    [InlineData(38, NotPermitted)]
    [InlineData(40, NotPermitted)]
    public void Only_the_socket_families_ALG_and_VSOCK_are_denied(uint family, uint verdict)
    {
        Assert.Equal(verdict, VerdictOf(SystemCall.Socket, family));
        Assert.Equal(Allow, VerdictOf(SystemCall.Read, family));
        Assert.Equal(NotPermitted, VerdictOf(SystemCall.Unshare, 0x10000000));
    }

    // Interprets the filter's four kinds of BPF instruction.
    private static uint VerdictOf(SystemCall call, uint firstArgument)
    {
        var program = SeccompFilter.Build(ContainerSecurity.Default);
        uint[] data = [call.Number, CpuArchitecture.OfHost.AuditArch, 0, 0, firstArgument];
        var accumulator = 0u;
        for (var at = 0; ; at += SeccompFilter.InstructionBytes)
        {
            var value = BinaryPrimitives.ReadUInt32LittleEndian(program.AsSpan(at + 4));
            if (program[at] == 0x06) return value;
            if (program[at] == 0x20)
            {
                accumulator = data[value / 4];
                continue;
            }

            var isTrue = program[at] == 0x15 ? accumulator == value : (accumulator & value) != 0;
            at += program[at + (isTrue ? 2 : 3)] * SeccompFilter.InstructionBytes;
        }
    }
}
