namespace ControlPlane.Simulation.Worlds;

/// <summary>
/// The events of a run. Always hashed, so that runs can be compared, and optionally kept as a readable log.
/// </summary>
internal sealed class Trace(Schedule schedule, bool keepsLog)
{
    private const int KeptLines = 120;

    private readonly Queue<string> _lines = new();
    private Fingerprint _hash;

    public ulong Hash => _hash.Value;

    /// <summary>
    /// Null if the log is disabled, so that <c>trace.EventLog?.Add(…)</c> does not format its message.
    /// </summary>
    public Trace? EventLog => keepsLog ? this : null;

    public IEnumerable<string> Lines => _lines;

    public void Count(ulong what)
    {
        _hash.Add((ulong)schedule.Now);
        _hash.Add(what);
    }

    public void Add(string line)
    {
        _lines.Enqueue($"{schedule.Now / 1000.0,10:F1} ms  {line}");
        if (_lines.Count > KeptLines) _lines.Dequeue();
    }
}
