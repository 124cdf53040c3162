using System.Collections.Concurrent;
using System.Diagnostics;
using ControlPlane.Harness.Histories;

namespace ControlPlane.Nemesis.Workloads;

/// <summary>Records all client observations on one clock.</summary>
internal sealed class Journal
{
    private readonly Stopwatch _clock = Stopwatch.StartNew();
    private readonly ConcurrentDictionary<string, string?> _lastSeen = [];

    /// <summary>One list of calls per client, written only by that client.</summary>
    public ConcurrentBag<List<Call>> Calls { get; } = [];

    /// <summary>The changes that were acknowledged with a revision, and their times.</summary>
    public ConcurrentQueue<(KeyChange Change, long Microseconds)> Acknowledged { get; } = [];

    public long Now => _clock.ElapsedTicks * 1_000_000 / Stopwatch.Frequency;

    /// <summary>Returns a recently observed value, so that a compare-and-set sometimes succeeds.</summary>
    public string? LastSeen(string key) => _lastSeen.GetValueOrDefault(key);

    public void RecordValue(string key, string? value) => _lastSeen[key] = value;

    public List<Call> NewClient()
    {
        var calls = new List<Call>();
        Calls.Add(calls);
        return calls;
    }
}
