using ControlPlane.ApiServer.Limits;

namespace ControlPlane.ApiServer.Http;

/// <summary>
/// A parsed request body. Dispose it before writing the response, so that a client that does not read the response
/// cannot pin a large document or its seats.
/// </summary>
/// <param name="reparse">Parses another copy of the content.</param>
/// <param name="duplicates">The paths of duplicate keys.</param>
/// <param name="memorySeat">The memory seat of a large body; otherwise null.</param>
/// <param name="cpuSeat">The CPU seat of a large body; otherwise null.</param>
internal sealed class Body<T>(
    T content,
    Func<T> reparse,
    IReadOnlyList<string> duplicates,
    ConcurrencyLimiter.Seat? memorySeat,
    ConcurrencyLimiter.Seat? cpuSeat) : IDisposable
{
    private Func<T>? _reparse = reparse;
    private T? _content = content;
    private bool _isTaken;

    /// <summary>The content, for reading only. Invalid after <c>TakeOrReparse</c>.</summary>
    public T Content => _content!;

    public IReadOnlyList<string> Duplicates => duplicates;

    /// <summary>Transfers the content to the caller, which may modify it. Later calls parse a new copy.</summary>
    public T TakeOrReparse()
    {
        if (_isTaken) return _reparse!();
        var taken = _content!;
        _isTaken = true;
        _content = default;
        return taken;
    }

    public void Dispose()
    {
        _content = default;
        _reparse = null;
        cpuSeat?.Dispose();
        memorySeat?.Dispose();
    }
}
