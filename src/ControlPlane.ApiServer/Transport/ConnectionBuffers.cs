using System.Buffers;
using System.Runtime.InteropServices;
using Microsoft.AspNetCore.Connections;

namespace ControlPlane.ApiServer.Transport;

/// <summary>
/// The memory pool for connection I/O. Kestrel encrypts and sends each buffer separately, and its default buffers are 4
/// KiB; these hold a full TLS record (ADR 60). Thread-safe.
/// </summary>
internal sealed class ConnectionBuffers : MemoryPool<byte>, IMemoryPoolFactory<byte>
{
    /// <summary>The maximum payload of a TLS record.</summary>
    public const int SizeBytes = 16 * 1024;

    /// <summary>The maximum number of pooled buffers. Further returned buffers are left to the GC.</summary>
    public const int FreeCountMax = 2048;

    // LIFO, because the most recently returned buffer is likely still in the CPU cache.
    private readonly Stack<Buffer> _free = new();
    private readonly Lock _lock = new();

    public override int MaxBufferSize => SizeBytes;

    public MemoryPool<byte> Create(MemoryPoolOptions? options = null) => this;

    public override IMemoryOwner<byte> Rent(int minBufferSize = -1)
    {
        ArgumentOutOfRangeException.ThrowIfGreaterThan(minBufferSize, SizeBytes);
        lock (_lock)
        {
            if (_free.TryPop(out var buffer)) return buffer;
        }

        return new Buffer(this);
    }

    // Each listener disposes the pool when it stops, while others may still use it. It holds only arrays.
    protected override void Dispose(bool disposing)
    {
    }

    private sealed class Buffer(ConnectionBuffers pool) : IMemoryOwner<byte>
    {
        public Memory<byte> Memory { get; } =
            MemoryMarshal.CreateFromPinnedArray(GC.AllocateUninitializedArray<byte>(SizeBytes, true), 0, SizeBytes);

        public void Dispose()
        {
            lock (pool._lock)
            {
                if (pool._free.Count < FreeCountMax) pool._free.Push(this);
            }
        }
    }
}
