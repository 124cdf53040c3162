using System.Collections.Concurrent;

namespace ControlPlane.ApiServer.Http;

/// <summary>Counts requests by verb and status code, for <c>/metrics</c>.</summary>
internal sealed class RequestCounters
{
    private readonly ConcurrentDictionary<(string Verb, int Code), Counter> _counts = new();

    // Bounds label cardinality, since clients can send arbitrary methods.
    private static readonly HashSet<string> Verbs =
    [
        "get", "list", "watch", "create", "update", "patch", "delete", "deletecollection", "GET", "HEAD", "POST", "PUT",
        "PATCH", "DELETE"
    ];

    public void Count(string verb, int code) => Add(Verbs.Contains(verb) ? verb : "other", code);

    private void Add(string verb, int code) =>
        Interlocked.Increment(ref _counts.GetOrAdd((verb, code), static _ => new Counter()).Value);

    public IEnumerable<(string Verb, int Code, long Count)> All => _counts
        .Select(pair => (pair.Key.Verb, pair.Key.Code, Interlocked.Read(ref pair.Value.Value)))
        .OrderBy(row => row.Verb, StringComparer.Ordinal).ThenBy(row => row.Code);

    private sealed class Counter
    {
        public long Value;
    }
}
