using System.Buffers;
using System.Runtime.InteropServices;
using Microsoft.AspNetCore.Connections;

namespace ControlPlane.ApiServer.Hosting;

/// <summary>The buffers that connections read into and write from. Kestrel encrypts and sends each buffer by itself,
/// and its own have 4 KiB; these hold a whole TLS record (ADR 60). Safe from any thread.</summary>
internal sealed class ConnectionBuffers : MemoryPool<byte>, IMemoryPoolFactory<byte>
{
    /// <summary>The most that one TLS record carries.</summary>
    public const int SizeBytes = 16 * 1024;

    /// <summary>Buffers that come back beyond these are left to the garbage collector.</summary>
    public const int FreeCountMax = 2048;

    // The one that came back last is still in the processor's cache.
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

    // Each listener disposes the pool when it stops, and others may still use it. It holds nothing but arrays.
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
