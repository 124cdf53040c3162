using System.Buffers.Binary;
using System.Runtime.InteropServices;
using ControlPlane.Agent.Linux;

namespace ControlPlane.Agent.Runtimes.Containers;

/// <summary>
/// An executable with about 100 bytes of code that reads a <see cref="SyscallScript"/> from descriptor 3 and executes
/// it. It exists only in a sealed memfd.
/// </summary>
internal static class SyscallInterpreter
{
    /// <summary>Where an embedded script starts in the file: a multiple of every page size.</summary>
    public const int ScriptOffset = 1 << 16;

    private static readonly Lazy<int> File = new(() =>
    {
        // Move it above the descriptors passed to children. Otherwise one of them would replace it and be executed.
        const int duplicateCloseOnExec = 1030, free = 64;
        var file = CreateSealedMemfd("controlplane-start", BuildExecutable());
        var kept = Native.FileControl(file, duplicateCloseOnExec, free);
        _ = Native.Close(file);
        return kept >= 0 ? kept : throw new IOException($"duplicate a memfd: {Marshal.GetLastPInvokeErrorMessage()}");
    });

    /// <summary>The path at which a child of this process can execute the interpreter.</summary>
    /// <exception cref="IOException">The memfd cannot be created.</exception>
    public static string Path => $"/proc/self/fd/{File.Value}";

    /// <summary>A sentence explaining why this host cannot run the interpreter, or null if it can.</summary>
    public static string? UnsupportedReason =>
        RuntimeInformation.OSArchitecture is Architecture.X64 or Architecture.Arm64 ? null
        : $"Containers are supported only on x86-64 and arm64, but this host is {RuntimeInformation.OSArchitecture}.";

    /// <summary>Builds the ELF file: code at 0x10000000 and a zero-filled segment for the script.</summary>
    /// <param name="script">
    /// Becomes part of the file, at <see cref="ScriptOffset"/>. Descriptor 3 must then be closed at the start.
    /// </param>
    internal static byte[] BuildExecutable(ReadOnlySpan<byte> script = default)
    {
        const long codeAddress = 0x10000000;
        const int headerBytes = 64, segmentBytes = 56, segmentCount = 3;
        const int codeOffset = headerBytes + segmentCount * segmentBytes;
        var code = Convert.FromHexString(CpuArchitecture.OfHost.Code);
        var codeEnd = codeOffset + code.Length;
        var file = new byte[script.IsEmpty ? codeEnd : ScriptOffset + script.Length];
        void Short(int at, int value) => BinaryPrimitives.WriteInt16LittleEndian(file.AsSpan(at), (short)value);
        void Int(int at, int value) => BinaryPrimitives.WriteInt32LittleEndian(file.AsSpan(at), value);
        void Long(int at, long value) => BinaryPrimitives.WriteInt64LittleEndian(file.AsSpan(at), value);
        void Segment(int index, int type, int access, long address, long fileBytes, long memoryBytes, long alignment)
        {
            var at = headerBytes + index * segmentBytes;
            Int(at, type);
            Int(at + 4, access);
            Long(at + 16, address);
            Long(at + 24, address);
            Long(at + 32, fileBytes);
            Long(at + 40, memoryBytes);
            Long(at + 48, alignment);
        }

        "\u007fELF\u0002\u0001\u0001"u8.CopyTo(file);
        const int executable = 2, version = 1;
        Short(16, executable);
        Short(18, CpuArchitecture.OfHost.ElfMachine);
        Int(20, version);
        Long(24, codeAddress + codeOffset);
        Long(32, headerBytes);
        Short(52, headerBytes);
        Short(54, segmentBytes);
        Short(56, segmentCount);
        const int load = 1, stack = 0x6474e551, execute = 1, write = 2, read = 4, page = 4096;
        Segment(0, load, read | execute, codeAddress, codeEnd, codeEnd, page);
        Segment(1, load, read | write, SyscallScript.Address, script.Length, SyscallScript.MemoryBytes, page);
        Segment(2, stack, read | write, 0, 0, 0, 16);
        code.CopyTo(file.AsSpan(codeOffset));
        if (script.IsEmpty) return file;
        Long(headerBytes + segmentBytes + 8, ScriptOffset);
        script.CopyTo(file.AsSpan(ScriptOffset));
        return file;
    }

    /// <summary>
    /// Creates a sealed memfd. A container that obtains it cannot tamper with what the next container executes.
    /// </summary>
    /// <returns>The descriptor, positioned at offset 0. The caller closes it.</returns>
    /// <exception cref="IOException">The memfd cannot be created.</exception>
    public static unsafe int CreateSealedMemfd(string name, ReadOnlySpan<byte> content)
    {
        // Linux 6.3 and later expect MFD_EXEC for an executable memfd. Older kernels reject the flag.
        const uint closeOnExec = 1, mayBeSealed = 2, mayExecute = 16;
        var file = Native.MemfdCreate(name, closeOnExec | mayBeSealed | mayExecute);
        if (file < 0) file = Native.MemfdCreate(name, closeOnExec | mayBeSealed);
        if (file < 0) throw new IOException($"create a memfd: {Marshal.GetLastPInvokeErrorMessage()}");
        for (var at = 0; at < content.Length;)
        {
            fixed (byte* rest = content[at..])
            {
                var count = Native.Write(file, rest, (nuint)(content.Length - at));
                if (count > 0) at += (int)count;
                else
                {
                    var why = Marshal.GetLastPInvokeErrorMessage();
                    _ = Native.Close(file);
                    throw new IOException($"write to a memfd: {why}");
                }
            }
        }

        const int addSeals = 1033, sealSealsShrinkGrowWrite = 15;
        _ = Native.FileControl(file, addSeals, sealSealsShrinkGrowWrite);
        _ = Native.Seek(file, 0, 0);
        return file;
    }
}
