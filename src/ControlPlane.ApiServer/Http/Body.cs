using ControlPlane.ApiServer.Limits;

namespace ControlPlane.ApiServer.Http;

/// <summary>A body that was read. Disposed before the answer is written: a client that does not read its answer must
/// not keep a large document in memory, nor the seats that it took.</summary>
/// <param name="readAgain">Makes a further copy of the content.</param>
/// <param name="duplicates">Keys that were repeated, by path.</param>
/// <param name="room">Held by a large body, else null.</param>
/// <param name="processor">Held by a large body, else null.</param>
internal sealed class Body<T>(
    T content,
    Func<T> readAgain,
    IReadOnlyList<string> duplicates,
    SeatGate.Seat? room,
    SeatGate.Seat? processor) : IDisposable
{
    private Func<T>? _readAgain = readAgain;
    private T? _content = content;
    private bool _isTaken;

    /// <summary>To look at, until it is taken.</summary>
    public T Content => _content!;

    public IReadOnlyList<string> Duplicates => duplicates;

    /// <summary>The content, for the caller to change. Called again, it gives a copy of what was sent.</summary>
    public T Take()
    {
        if (_isTaken) return _readAgain!();
        var taken = _content!;
        (_isTaken, _content) = (true, default);
        return taken;
    }

    public void Dispose()
    {
        _content = default;
        _readAgain = null;
        processor?.Dispose();
        room?.Dispose();
    }
}
