using System.Buffers;
using System.Text;
using ControlPlane.Api.Documents;

namespace ControlPlane.Api.Patterns;

/// <summary>
/// A regular expression compiled to an NFA and run by advancing all states in lockstep (a Pike VM). The running time is
/// at most the input length times the number of instructions. Thread-safe.
/// </summary>
internal sealed class PatternProgram
{
    // Executing an instruction costs about a quarter of a budget step.
    private const int InstructionsPerStep = 4;

    private readonly List<Instruction> _code = [];

    public PatternProgram(PatternNode root)
    {
        Emit(root);
        _code.Add(default);
        _code.TrimExcess();
    }

    /// <summary>
    /// Finds the leftmost match at or after a position, preferring earlier alternatives as Perl does.
    /// </summary>
    /// <param name="stopsEarly">
    /// Whether to return at the first match found, for callers that do not need its bounds.
    /// </param>
    /// <returns>Null if there is no match or the budget is exhausted.</returns>
    public (int Start, int End)? Find(string text, int from, bool stopsEarly, Budget budget)
    {
        var count = _code.Count;
        if (!budget.Spend(1 + (count / 16))) return null;
        var rented = ArrayPool<int>.Shared.Rent((7 * count) + 1);
        try
        {
            var memory = rented.AsSpan();
            memory[..count].Fill(-1);
            var run = new Run(_code, text, memory[..count], memory.Slice(count, (2 * count) + 1));
            var threads = memory[((3 * count) + 1)..];
            return Search(ref run, new(threads[..(2 * count)]), new(threads[(2 * count)..]), from, stopsEarly, budget);
        }
        finally
        {
            ArrayPool<int>.Shared.Return(rented);
        }
    }

    private (int, int)? Search(ref Run run, Threads current, Threads next, int position, bool stopsEarly, Budget budget)
    {
        (int, int)? match = null;
        var isAnchored = _code[0].Test is AnchorNode { Anchor: Anchor.TextStart };
        while (true)
        {
            if (match is null && (position == 0 || !isAnchored)) run.Add(ref current, 0, position, position);
            else if (current.Count == 0) return match;

            Rune.DecodeFromUtf16(run.Text.AsSpan(position), out var rune, out var length);
            for (var i = 0; i < current.Count; i++)
            {
                var (address, start) = current[i];
                if (_code[address].Test is ClassNode wanted)
                {
                    run.Work += wanted.IgnoresCase ? 4 * wanted.Parts.Length : wanted.Parts.Length;
                    if (length > 0 && wanted.Matches(rune)) run.Add(ref next, address + 1, start, position + length);
                    continue;
                }

                match = (start, position);
                if (stopsEarly) return match;
                // The remaining threads have lower priority.
                break;
            }

            if (!budget.Spend(run.Work / InstructionsPerStep)) return null;
            run.Work %= InstructionsPerStep;
            if (length == 0) return match;
            position += length;
            var used = current;
            current = next;
            next = used;
            next.Count = 0;
        }
    }

    private void Emit(PatternNode node)
    {
        switch (node)
        {
            case SequenceNode sequence:
                foreach (var part in sequence.Parts) Emit(part);
                break;
            case ChoiceNode choice:
                var exits = new List<int>();
                foreach (var part in choice.Parts[..^1])
                {
                    var fork = Reserve();
                    Emit(part);
                    exits.Add(Reserve());
                    _code[fork] = Fork(fork + 1, _code.Count, isLazy: false);
                }

                Emit(choice.Parts[^1]);
                foreach (var exit in exits) _code[exit] = Fork(_code.Count, _code.Count, isLazy: false);
                break;
            case RepeatNode repeat:
                EmitRepeat(repeat);
                break;
            default:
                _code.Add(new(node, 0, 0, IsFork: false));
                break;
        }
    }

    // x{2,4} is xx(x(x)?)?, x{2,} is xx+, and x* is (x+)?.
    private void EmitRepeat(RepeatNode repeat)
    {
        var forks = new List<int>();
        var lastBody = 0;
        for (var i = 0; i < (repeat.Max ?? Math.Max(1, repeat.Min)); i++)
        {
            if (i >= repeat.Min) forks.Add(Reserve());
            lastBody = _code.Count;
            Emit(repeat.Body);
        }

        if (repeat.Max is null) _code.Add(Fork(lastBody, _code.Count + 1, repeat.IsLazy));
        foreach (var fork in forks) _code[fork] = Fork(fork + 1, _code.Count, repeat.IsLazy);
    }

    private int Reserve()
    {
        _code.Add(default);
        return _code.Count - 1;
    }

    private static Instruction Fork(int enter, int skip, bool isLazy) =>
        isLazy ? new(null, skip, enter, IsFork: true) : new(null, enter, skip, IsFork: true);

    /// <summary>
    /// A test, or a fork to two addresses in priority order. The default value is the match instruction.
    /// </summary>
    private readonly record struct Instruction(PatternNode? Test, int First, int Second, bool IsFork);

    /// <summary>The live states in priority order, each with the position at which its match started.</summary>
    private ref struct Threads(Span<int> memory)
    {
        private readonly Span<int> _memory = memory;

        public int Count { get; set; }

        public readonly (int Address, int Start) this[int index] => (_memory[2 * index], _memory[(2 * index) + 1]);

        public void Add(int address, int start)
        {
            _memory[2 * Count] = address;
            _memory[(2 * Count) + 1] = start;
            Count++;
        }
    }

    /// <param name="visitedAt">For each instruction, the position at which a thread last reached it.</param>
    private ref struct Run(List<Instruction> code, string text, Span<int> visitedAt, Span<int> stack)
    {
        private readonly Span<int> _visitedAt = visitedAt;
        private readonly Span<int> _stack = stack;

        public readonly string Text => text;

        public int Work { get; set; }

        /// <summary>Adds the epsilon closure of an address.</summary>
        public void Add(ref Threads threads, int address, int start, int position)
        {
            var depth = 0;
            _stack[depth++] = address;
            while (depth > 0)
            {
                address = _stack[--depth];
                if (_visitedAt[address] == position) continue;
                _visitedAt[address] = position;
                Work++;
                var instruction = code[address];
                if (instruction.IsFork)
                {
                    _stack[depth++] = instruction.Second;
                    _stack[depth++] = instruction.First;
                }
                else if (instruction.Test is not AnchorNode anchor)
                {
                    threads.Add(address, start);
                }
                else if (Holds(anchor.Anchor, position))
                {
                    _stack[depth++] = address + 1;
                }
            }
        }

        private readonly bool Holds(Anchor anchor, int position) => anchor switch
        {
            Anchor.TextStart => position == 0,
            Anchor.TextEnd => position == text.Length,
            Anchor.LineStart => position == 0 || text[position - 1] == '\n',
            Anchor.LineEnd => position == text.Length || text[position] == '\n',
            _ => (IsWord(position - 1) != IsWord(position)) == (anchor == Anchor.WordBoundary),
        };

        private readonly bool IsWord(int index) =>
            index >= 0 && index < text.Length && (char.IsAsciiLetterOrDigit(text[index]) || text[index] == '_');
    }
}
