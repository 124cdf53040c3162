namespace ControlPlane.Harness.Histories;

/// <summary>Searches for an order of one key's calls that respects real time and the specification.</summary>
/// <remarks>
/// Wing and Gong 1993 with the memoization of Lowe 2017: a depth-first search over which pending call takes effect
/// next, which visits each pair of call set and state once. It is iterative, so a long history needs no deep stack. A
/// set is hashed as the XOR of one random 128-bit word per call. A collision could hide an order, with a probability
/// below 2⁻⁸⁰ for the maximum of a million configurations.
/// </remarks>
internal sealed class OrderSearch
{
    private const int Head = 0;
    private readonly IReadOnlyList<Call> _calls;
    private readonly ISpecification _specification;
    private readonly int[] _next;
    private readonly int[] _previous;
    private readonly HashSet<(UInt128 Taken, int State)> _visited = [];
    private readonly Stack<(int Call, int State)> _taken = [];
    private int _openReturns;

    public OrderSearch(IReadOnlyList<Call> calls, ISpecification specification)
    {
        _calls = calls;
        _specification = specification;
        _next = new int[(2 * calls.Count) + 2];
        _previous = new int[(2 * calls.Count) + 2];
        Link();
    }

    /// <returns>Whether an order exists, or null if the search reaches its limit.</returns>
    public bool? Run(int configurationCountMax)
    {
        var state = _specification.Initial;
        UInt128 sum = 0;
        var node = _next[Head];
        while (_openReturns > 0)
        {
            if (node == Head || IsReturn(node))
            {
                // This response's call must take effect before any call that starts later, but it cannot. Backtrack and
                // try the next call.
                if (!_taken.TryPop(out var last)) return false;
                node = InvocationOf(last.Call);
                state = last.State;
                sum ^= WordOf(last.Call);
                PutBack(last.Call);
                node = _next[node];
                continue;
            }

            var call = CallAt(node);
            var after = _specification.Apply(state, call);
            if (after == ISpecification.Impossible || !_visited.Add((sum ^ WordOf(call), after)))
            {
                node = _next[node];
                continue;
            }

            if (_visited.Count > configurationCountMax) return null;
            _taken.Push((call, state));
            sum ^= WordOf(call);
            TakeOut(call);
            state = after;
            node = _next[Head];
        }

        return true;
    }

    private static int InvocationOf(int call) => (2 * call) + 1;

    private static int ReturnOf(int call) => (2 * call) + 2;

    private static bool IsReturn(int node) => node % 2 == 0;

    private static int CallAt(int node) => (node - 1) / 2;

    private static UInt128 WordOf(int call) => new(Mix((2 * (ulong)call) + 1), Mix((2 * (ulong)call) + 2));

    private static ulong Mix(ulong value)
    {
        value *= 0x9E3779B97F4A7C15;
        value = (value ^ (value >> 30)) * 0xBF58476D1CE4E5B9;
        value = (value ^ (value >> 27)) * 0x94D049BB133111EB;
        return value ^ (value >> 31);
    }

    private bool Returns(int call) => _calls[call].IsCertain && _calls[call].ReturnedMicroseconds != Call.Never;

    private long TimeOf(int node) =>
        IsReturn(node) ? _calls[CallAt(node)].ReturnedMicroseconds : _calls[CallAt(node)].InvokedMicroseconds;

    // Invocations and responses in time order, in a circular list around Head. Invocations come first on a tie, so that
    // calls that may have overlapped count as concurrent.
    private void Link()
    {
        var nodes = new List<int>(2 * _calls.Count);
        for (var call = 0; call < _calls.Count; call++)
        {
            nodes.Add(InvocationOf(call));
            if (!Returns(call)) continue;
            nodes.Add(ReturnOf(call));
            _openReturns++;
        }

        nodes.Sort((left, right) => TimeOf(left) != TimeOf(right) ? TimeOf(left).CompareTo(TimeOf(right))
            : IsReturn(left) != IsReturn(right) ? IsReturn(left).CompareTo(IsReturn(right)) : left.CompareTo(right));
        var last = Head;
        foreach (var node in nodes)
        {
            _next[last] = node;
            _previous[node] = last;
            last = node;
        }

        _next[last] = Head;
        _previous[Head] = last;
    }

    private void TakeOut(int call)
    {
        Unlink(InvocationOf(call));
        if (!Returns(call)) return;
        Unlink(ReturnOf(call));
        _openReturns--;
    }

    // Must run in the reverse order of TakeOut, because each node still links to its former neighbors.
    private void PutBack(int call)
    {
        if (Returns(call))
        {
            Relink(ReturnOf(call));
            _openReturns++;
        }

        Relink(InvocationOf(call));
    }

    private void Unlink(int node)
    {
        _next[_previous[node]] = _next[node];
        _previous[_next[node]] = _previous[node];
    }

    private void Relink(int node)
    {
        _next[_previous[node]] = node;
        _previous[_next[node]] = node;
    }
}
