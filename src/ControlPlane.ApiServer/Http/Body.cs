using ControlPlane.ApiServer.Limits;

namespace ControlPlane.ApiServer.Http;

/// <summary>
/// A parsed request body. Dispose it before writing the response, so that a client that does not read the response
/// cannot pin a large document or its seats.
/// </summary>
/// <param name="readAgain">Parses another copy of the content.</param>
/// <param name="duplicates">The paths of duplicate keys.</param>
/// <param name="room">The memory seat of a large body; otherwise null.</param>
/// <param name="processor">The CPU seat of a large body; otherwise null.</param>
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

    /// <summary>The content, for reading only. Invalid after <c>TakeOrReparse</c>.</summary>
    public T Content => _content!;

    public IReadOnlyList<string> Duplicates => duplicates;

    /// <summary>Transfers the content to the caller, which may modify it. Later calls parse a new copy.</summary>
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
