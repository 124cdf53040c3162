using System.Buffers.Binary;
using System.Text;
using ControlPlane.Agent.Linux;

namespace ControlPlane.Agent.Containers;

/// <summary>A list of system calls as data, which <see cref="StartProgram"/> runs in a process of its own. .NET cannot
/// make them itself: only a process inside a new pid namespace can mount its <c>/proc</c>, and .NET cannot
/// fork.</summary>
/// <remarks>
/// <code>
/// 16 bytes   where the program notes the record that failed, and the result
/// records    88 bytes each: number, six arguments, where the result goes, next record after a result below, at and
///            above 0
/// data       texts and numbers that arguments point to
/// </code></remarks>
internal sealed class CallList
{
    /// <summary>The address at which the program has the list.</summary>
    public const long Address = 0x20000000;

    /// <summary>The memory of the program from <see cref="Address"/> on.</summary>
    public const int MemoryBytes = 1 << 20;

    /// <summary>The last part of the memory is free for what a list reads.</summary>
    public const int BufferBytes = 1 << 14;

    private const int HeaderBytes = 16;
    private const int RecordBytes = 88;
    private const int ArgumentMax = 6;

    private readonly List<Step> _steps = [];
    private readonly MemoryStream _data = new();
    private readonly List<(long At, long Target)> _pointers = [];

    /// <summary>The address of <see cref="BufferBytes"/> free bytes.</summary>
    public static long Buffer => Address + MemoryBytes - BufferBytes;

    /// <summary>The index of the step that is added next.</summary>
    public int Next => _steps.Count;

    /// <summary>The step to go on with when a call fails that must not.</summary>
    public int OnFailure { get; set; }

    public Argument Bytes(ReadOnlySpan<byte> bytes)
    {
        while (_data.Length % sizeof(long) != 0) _data.WriteByte(0);
        var at = _data.Length;
        _data.Write(bytes);
        return Argument.InData(at);
    }

    public Argument Text(string text) => Bytes([.. Encoding.UTF8.GetBytes(text), 0]);

    /// <summary>An array of pointers to texts, ended by 0.</summary>
    public Argument Texts(IReadOnlyCollection<string> texts)
    {
        var all = texts.Select(Text).ToList();
        var array = Bytes(new byte[sizeof(long) * (all.Count + 1)]);
        for (var i = 0; i < all.Count; i++) _pointers.Add((array.Value + sizeof(long) * i, all[i].Value));
        return array;
    }

    /// <summary>Bytes of which the eight at an offset are the address of other data.</summary>
    public Argument Pointing(ReadOnlySpan<byte> bytes, int offset, Argument target)
    {
        var at = Bytes(bytes);
        _pointers.Add((at.Value + offset, target.Value));
        return at;
    }

    /// <summary>Adds a call that must succeed.</summary>
    /// <param name="purpose">For the message when it fails: <c>mount proc on /proc</c>.</param>
    public Step Do(string purpose, SystemCall call, params ReadOnlySpan<Argument> arguments)
    {
        Invariant.That(arguments.Length <= ArgumentMax);
        var step = new Step(purpose, call, arguments.ToArray());
        _steps.Add(step);
        return step;
    }

    /// <summary>Adds a call that may fail.</summary>
    public Step Try(SystemCall call, params ReadOnlySpan<Argument> arguments)
    {
        var step = Do("", call, arguments);
        step.AfterError = step.AfterZero;
        return step;
    }

    /// <summary>The bytes for the program.</summary>
    /// <exception cref="IOException">They are more than it has room for.</exception>
    public byte[] Build()
    {
        var dataAt = HeaderBytes + _steps.Count * RecordBytes;
        var unusedResult = dataAt + _data.Length + sizeof(long) - 1 & ~(sizeof(long) - 1L);
        if (unusedResult + sizeof(long) > MemoryBytes - BufferBytes)
        {
            throw new IOException("command, variables and mounts are longer than the megabyte that there is room for");
        }

        var list = new byte[unusedResult + sizeof(long)];
        _data.ToArray().CopyTo(list, dataAt);
        foreach (var (at, target) in _pointers) Put(list, dataAt + at, Address + dataAt + target);
        for (var index = 0; index < _steps.Count; index++)
        {
            var step = _steps[index];
            long at = HeaderBytes + index * RecordBytes;
            void Field(int field, long value) => Put(list, at + field * sizeof(long), value);
            long Resolve(Argument argument) => argument.IsInData ? Address + dataAt + argument.Value : argument.Value;
            long RecordAt(int? next) => Address + HeaderBytes + (next ?? index + 1) * (long)RecordBytes;
            Field(0, step.Call.Number);
            for (var i = 0; i < step.Arguments.Length; i++) Field(1 + i, Resolve(step.Arguments[i]));
            Field(7, step.ResultTo is var (other, argument) ? RecordAt(other) + (1 + argument) * sizeof(long)
                : step.ResultIn is { } place ? Resolve(place) : Address + unusedResult);
            Field(8, RecordAt(step.AfterError == Step.Fail ? OnFailure : step.AfterError));
            Field(9, RecordAt(step.AfterZero));
            Field(10, RecordAt(step.AfterMore));
        }

        return list;
    }

    /// <summary>The call that failed, and why.</summary>
    /// <param name="report">The 16 bytes that the program noted.</param>
    public FailedCall Describe(ReadOnlySpan<byte> report)
    {
        var record = BinaryPrimitives.ReadInt64LittleEndian(report);
        var result = BinaryPrimitives.ReadInt64LittleEndian(report[sizeof(long)..]);
        var step = _steps[(int)((record - Address - HeaderBytes) / RecordBytes)];
        return new(step.Call, $"{step.Purpose}: {FileCalls.ErrorText((int)result)}");
    }

    private static void Put(byte[] list, long at, long value) =>
        BinaryPrimitives.WriteInt64LittleEndian(list.AsSpan((int)at), value);

    /// <summary>A number, or the place of data.</summary>
    public readonly record struct Argument(long Value, bool IsInData)
    {
        public static implicit operator Argument(long value) => new(value, false);

        public static Argument InData(long at) => new(at, true);
    }

    /// <summary>One call, and the steps that follow it. Null: the next one.</summary>
    public sealed class Step(string purpose, SystemCall call, Argument[] arguments)
    {
        public const int Fail = -1;

        public string Purpose => purpose;

        public SystemCall Call => call;

        public Argument[] Arguments => arguments;

        public int? AfterError { get; set; } = Fail;

        public int? AfterZero { get; set; }

        public int? AfterMore { get; set; }

        /// <summary>The step, and its argument, that the result becomes, such as a descriptor.</summary>
        public (int Step, int Argument)? ResultTo { get; set; }

        /// <summary>The place in the data for the result.</summary>
        public Argument? ResultIn { get; set; }
    }
}

/// <param name="Text">The step and the kernel's reason: <c>mount proc on /proc: Operation not permitted</c>.</param>
internal sealed record FailedCall(SystemCall Call, string Text);
