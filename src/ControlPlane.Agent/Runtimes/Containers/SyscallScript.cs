using System.Buffers.Binary;
using System.Text;
using ControlPlane.Agent.Linux;

namespace ControlPlane.Agent.Runtimes.Containers;

/// <summary>
/// A sequence of system calls encoded as data, which <see cref="SyscallInterpreter"/> executes in a separate process.
/// The agent cannot make them itself: only a process inside a new PID namespace can mount its <c>/proc</c>, and .NET
/// cannot fork.
/// </summary>
/// <remarks>
/// <code>
/// header   16 bytes: the address and result of the last record that failed
/// records  88 bytes each: syscall number, six arguments, result address, and the next record
///          for a negative, zero and positive result
/// data     strings and values that the arguments point to
/// </code>
/// </remarks>
internal sealed class SyscallScript
{
    /// <summary>The address at which the interpreter loads the script.</summary>
    public const long Address = 0x20000000;

    /// <summary>The size of the interpreter's memory, starting at <see cref="Address"/>.</summary>
    public const int MemoryBytes = (1 << 20) + BufferBytes;

    /// <summary>The size of the I/O buffer at the end of that memory. One read empties a pipe.</summary>
    public const int BufferBytes = 1 << 16;

    private const int HeaderBytes = 16;
    private const int RecordBytes = 88;
    private const int ArgumentMax = 6;
    private const int AfterPositiveField = 10;

    private readonly List<Step> _steps = [];
    private readonly MemoryStream _data = new();
    private readonly List<(long At, long Target)> _pointers = [];

    /// <summary>The address of the I/O buffer of <see cref="BufferBytes"/> bytes.</summary>
    public static long Buffer => Address + MemoryBytes - BufferBytes;

    /// <summary>The index that the next added step will have.</summary>
    public int Next => _steps.Count;

    /// <summary>The step to jump to when a required call fails.</summary>
    public int OnFailure { get; set; }

    /// <summary>Returns the address of a step's record.</summary>
    public static long AddressOf(int step) => Address + HeaderBytes + ((long)step * RecordBytes);

    /// <summary>
    /// Returns where a step stores the record that follows a positive result. The call itself may overwrite that, and
    /// the eight bytes before it, which are for the result 0.
    /// </summary>
    public static long JumpAddressOf(int step) => AddressOf(step) + (AfterPositiveField * sizeof(long));

    /// <summary>Returns where a step stores one of its arguments, so that another call can write it.</summary>
    public static long ArgumentAddressOf(int step, int argument) => AddressOf(step) + ((1 + argument) * sizeof(long));

    public Argument Bytes(ReadOnlySpan<byte> bytes)
    {
        while (_data.Length % sizeof(long) != 0) _data.WriteByte(0);
        var at = _data.Length;
        _data.Write(bytes);
        return Argument.InData(at);
    }

    public Argument CString(string text) => Bytes([.. Encoding.UTF8.GetBytes(text), 0]);

    /// <summary>Adds a null-terminated array of string pointers.</summary>
    public Argument CStringArray(IReadOnlyCollection<string> texts)
    {
        var all = texts.Select(CString).ToList();
        var array = Bytes(new byte[sizeof(long) * (all.Count + 1)]);
        for (var i = 0; i < all.Count; i++) _pointers.Add((array.Value + sizeof(long) * i, all[i].Value));
        return array;
    }

    /// <summary>Adds a struct with a pointer to other data at the given offset.</summary>
    public Argument StructWithPointer(ReadOnlySpan<byte> bytes, int offset, Argument target)
    {
        var at = Bytes(bytes);
        _pointers.Add((at.Value + offset, target.Value));
        return at;
    }

    /// <summary>Adds a call that must succeed.</summary>
    /// <param name="purpose">The description for the error message, such as <c>mount proc on /proc</c>.</param>
    public Step Require(string purpose, SystemCall call, params ReadOnlySpan<Argument> arguments)
    {
        Invariant.That(arguments.Length <= ArgumentMax);
        var step = new Step(purpose, call, arguments.ToArray());
        _steps.Add(step);
        return step;
    }

    /// <summary>Adds a call whose failure is ignored.</summary>
    public Step Try(SystemCall call, params ReadOnlySpan<Argument> arguments)
    {
        var step = Require("", call, arguments);
        step.AfterError = step.AfterZero;
        return step;
    }

    /// <summary>Encodes the script.</summary>
    /// <exception cref="IOException">It does not fit in the interpreter's memory.</exception>
    public byte[] Build()
    {
        var dataAt = HeaderBytes + _steps.Count * RecordBytes;
        var unusedResult = dataAt + _data.Length + sizeof(long) - 1 & ~(sizeof(long) - 1L);
        if (unusedResult + sizeof(long) > MemoryBytes - BufferBytes)
        {
            throw new IOException("the container's command, environment and mounts exceed the limit of 1 MiB");
        }

        var list = new byte[unusedResult + sizeof(long)];
        _data.ToArray().CopyTo(list, dataAt);
        foreach (var (at, target) in _pointers) WriteInt64(list, dataAt + at, Address + dataAt + target);
        for (var index = 0; index < _steps.Count; index++)
        {
            var step = _steps[index];
            long at = HeaderBytes + index * RecordBytes;
            void Field(int field, long value) => WriteInt64(list, at + field * sizeof(long), value);
            long Resolve(Argument argument) => argument.IsInData ? Address + dataAt + argument.Value : argument.Value;
            long RecordAt(int? next) => AddressOf(next ?? index + 1);
            Field(0, step.Call.Number);
            for (var i = 0; i < step.Arguments.Length; i++) Field(1 + i, Resolve(step.Arguments[i]));
            var resultAt = step switch
            {
                { ResultTo: var (other, argument) } => RecordAt(other) + (1 + argument) * sizeof(long),
                { ResultIn: { } place } => Resolve(place),
                _ => Address + unusedResult,
            };
            Field(7, resultAt);
            Field(8, RecordAt(step.AfterError == Step.Fail ? OnFailure : step.AfterError));
            Field(9, RecordAt(step.AfterZero));
            Field(AfterPositiveField, RecordAt(step.AfterPositive));
        }

        return list;
    }

    /// <summary>Decodes a failure report into the failed call and its error.</summary>
    /// <param name="report">The 16-byte header that the interpreter wrote.</param>
    public FailedSyscall Describe(ReadOnlySpan<byte> report)
    {
        var record = BinaryPrimitives.ReadInt64LittleEndian(report);
        var result = BinaryPrimitives.ReadInt64LittleEndian(report[sizeof(long)..]);
        var step = _steps[(int)((record - Address - HeaderBytes) / RecordBytes)];
        return new(step.Call, (int)-result, $"{step.Purpose}: {FileSyscalls.ErrorMessage((int)result)}");
    }

    private static void WriteInt64(byte[] list, long at, long value) =>
        BinaryPrimitives.WriteInt64LittleEndian(list.AsSpan((int)at), value);

    /// <summary>An immediate value, or an offset into the data section.</summary>
    public readonly record struct Argument(long Value, bool IsInData)
    {
        public static implicit operator Argument(long value) => new(value, false);

        public static Argument InData(long at) => new(at, true);
    }

    /// <summary>One call and its jump targets. A null target means the next step.</summary>
    public sealed class Step(string purpose, SystemCall call, Argument[] arguments)
    {
        public const int Fail = -1;

        public string Purpose => purpose;

        public SystemCall Call => call;

        public Argument[] Arguments => arguments;

        public int? AfterError { get; set; } = Fail;

        public int? AfterZero { get; set; }

        public int? AfterPositive { get; set; }

        /// <summary>The step and argument that receive the result, for example a file descriptor.</summary>
        public (int Step, int Argument)? ResultTo { get; set; }

        /// <summary>The location in the data section that receives the result.</summary>
        public Argument? ResultIn { get; set; }
    }
}

/// <param name="Message">The step and the errno message: <c>mount proc on /proc: Operation not permitted</c>.</param>
internal sealed record FailedSyscall(SystemCall Call, int Errno, string Message);
