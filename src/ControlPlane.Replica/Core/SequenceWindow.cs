using System.Numerics;

namespace ControlPlane.Replica.Core;

/// <summary>
/// A sliding bitmap of one origin's applied sequence numbers, above a rising floor. It spans at most that origin's
/// range of pending requests.
/// </summary>
internal sealed class SequenceWindow
{
    private const int BitCount = 64;

    // Allows one request to be stuck for a minute at a million requests per second. A wider window indicates a bug or
    // corruption, and would allocate too much memory.
    private const ulong WidthMax = 1UL << 26;

    // A ring buffer. A number's word is (number / 64) modulo the length, which is a power of two.
    private ulong[] _words = new ulong[16];

    /// <param name="floor">The lowest number that is tracked.</param>
    public SequenceWindow(ulong floor, IEnumerable<ulong> numbers)
    {
        Floor = floor;
        foreach (var number in numbers) TryAdd(number);
    }

    private SequenceWindow(ulong floor, ulong[] words)
    {
        Floor = floor;
        _words = words;
    }

    public ulong Floor { get; private set; }

    /// <summary>The numbers in the set, in ascending order.</summary>
    public IEnumerable<ulong> Numbers
    {
        get
        {
            var first = Floor / BitCount;
            for (var word = first; word < first + (ulong)_words.Length; word++)
            {
                for (var bits = WordOf(word); bits != 0; bits &= bits - 1)
                {
                    yield return word * BitCount + (ulong)BitOperations.TrailingZeroCount(bits);
                }
            }
        }
    }

    public SequenceWindow Copy() => new(Floor, [.. _words]);

    /// <summary>
    /// Adds a number. Returns false if <paramref name="number"/> is below the floor or already in the set.
    /// </summary>
    public bool TryAdd(ulong number)
    {
        if (number < Floor) return false;
        Invariant.That(number - Floor < WidthMax);
        while (number / BitCount - Floor / BitCount >= (ulong)_words.Length) Widen();
        ref var word = ref WordOf(number / BitCount);
        var bit = 1UL << (int)(number % BitCount);
        if ((word & bit) != 0) return false;
        word |= bit;
        return true;
    }

    /// <summary>Discards the numbers below <paramref name="floor"/>.</summary>
    public void RaiseFloor(ulong floor)
    {
        if (floor <= Floor) return;
        var from = Floor / BitCount;
        var to = floor / BitCount;
        if (to - from >= (ulong)_words.Length) Array.Clear(_words);
        else for (var word = from; word < to; word++) WordOf(word) = 0;
        WordOf(to) &= ulong.MaxValue << (int)(floor % BitCount);
        Floor = floor;
    }

    private ref ulong WordOf(ulong word) => ref _words[word & ((ulong)_words.Length - 1)];

    private void Widen()
    {
        var narrow = _words;
        _words = new ulong[2 * narrow.Length];
        var first = Floor / BitCount;
        for (var word = first; word < first + (ulong)narrow.Length; word++)
        {
            WordOf(word) = narrow[word & ((ulong)narrow.Length - 1)];
        }
    }
}
