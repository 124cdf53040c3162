using System.Net;
using ControlPlane.Api.Kinds.Ingresses;
using ControlPlane.ApiServer.Authentication;
using ControlPlane.ApiServer.Authorization;

namespace ControlPlane.ApiServer.Limits;

/// <summary>
/// Bounds a server's open streams by its memory. As with requests (ADR 23), one user, or the ServiceAccounts of one
/// namespace, may hold four fifths of what the others leave. Thread-safe.
/// </summary>
internal sealed class StreamLimiter(long heapBytes)
{
    // A watch takes 19 KiB, and a connection of its own twice that again.
    private const int StreamBytes = 64 << 10;

    // Streams may take a quarter of the heap.
    private const int HeapDivisor = 4;

    private const int HeldPerFree = 4;

    // Each change is matched against every watch of its kind, so much memory alone is no reason to allow more.
    private const int UserCountMax = 10_000;

    private const int RetryAfterSeconds = 5;

    private static readonly string IngressProxy =
        ServiceAccountUser.NameOf(BuiltInIngress.Namespace, BuiltInIngress.Name);

    private readonly Dictionary<string, int> _held = new(StringComparer.Ordinal);
    private int _count;

    public long CountMax { get; } = heapBytes / HeapDivisor / StreamBytes;

    public int Count => Volatile.Read(ref _count);

    /// <param name="weight">How many streams it counts as.</param>
    /// <returns>The slot, to dispose when the stream ends. Null for agents, their proxies and other servers.</returns>
    /// <exception cref="ApiException">429 if the caller has its share.</exception>
    public IDisposable? Acquire(Caller caller, IPAddress? address, int weight = 1)
    {
        if (caller.IsIn(Caller.Nodes) || caller.IsPeer || caller.Name == IngressProxy) return null;
        var client = ClientShare.Of(caller, address).Name;
        int held;
        lock (_held)
        {
            held = _held.GetValueOrDefault(client);
            var wanted = held + weight;
            var isWithinShare = wanted <= HeldPerFree * (CountMax - _count - weight);
            if (isWithinShare && (wanted <= UserCountMax || caller.IsIn(Caller.Masters)))
            {
                _held[client] = wanted;
                _count += weight;
                return new Slot(this, client, weight);
            }
        }

        throw ApiErrors.TooManyRequests($"\"{client}\" has {held} watches and other streams open on this server, which "
            + "is all of its share; close those that are not needed", RetryAfterSeconds);
    }

    private void Release(string client, int weight)
    {
        lock (_held)
        {
            _count -= weight;
            if ((_held[client] -= weight) == 0) _held.Remove(client);
        }
    }

    private sealed class Slot(StreamLimiter owner, string client, int weight) : IDisposable
    {
        private int _isDisposed;

        public void Dispose()
        {
            if (Interlocked.Exchange(ref _isDisposed, 1) == 0) owner.Release(client, weight);
        }
    }
}
