using System.Buffers;
using System.Buffers.Binary;
using System.Collections.Concurrent;
using DotNext.IO;
using DotNext.Net.Cluster.Consensus.Raft.StateMachine;

namespace ControlPlane.Benchmarks.Members;

/// <summary>A minimal key-value state machine, so that the benchmark measures only consensus.</summary>
internal sealed class DictionaryStateMachine(DirectoryInfo directory) : SimpleStateMachine(directory)
{
    private readonly ConcurrentDictionary<string, byte[]> _values = new();

    /// <summary>Encodes a put as the key length (u16), the key and the value.</summary>
    public static byte[] Encode(ReadOnlySpan<byte> key, ReadOnlySpan<byte> value)
    {
        var bytes = new byte[sizeof(ushort) + key.Length + value.Length];
        BinaryPrimitives.WriteUInt16LittleEndian(bytes, (ushort)key.Length);
        key.CopyTo(bytes.AsSpan(sizeof(ushort)));
        value.CopyTo(bytes.AsSpan(sizeof(ushort) + key.Length));
        return bytes;
    }

    public byte[]? Get(ReadOnlyMemory<byte> key) =>
        _values.GetValueOrDefault(System.Text.Encoding.ASCII.GetString(key.Span));

    protected override ValueTask<bool> ApplyAsync(LogEntry entry, CancellationToken token)
    {
        if (!entry.IsConfiguration && entry.TryGetPayload(out var payload) && payload.Length > sizeof(ushort))
        {
            var bytes = payload.ToArray();
            var keySize = BinaryPrimitives.ReadUInt16LittleEndian(bytes);
            _values[System.Text.Encoding.ASCII.GetString(bytes, sizeof(ushort), keySize)] =
                bytes[(sizeof(ushort) + keySize)..];
        }

        return ValueTask.FromResult(false);
    }

    // A benchmark run is too short to trigger a snapshot.
    protected override ValueTask PersistAsync(IAsyncBinaryWriter writer, CancellationToken token) =>
        ValueTask.CompletedTask;

    protected override ValueTask RestoreAsync(FileInfo snapshotFile, CancellationToken token) =>
        ValueTask.CompletedTask;
}
