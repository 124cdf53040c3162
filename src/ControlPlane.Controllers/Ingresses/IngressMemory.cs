namespace ControlPlane.Controllers.Ingresses;

/// <summary>What one sweep of the ingress controller tells the next. Losing it only repeats events.</summary>
internal sealed class IngressMemory
{
    // Well within the lifetime of an event, so that a lasting problem always has one.
    private static readonly TimeSpan RepeatInterval = TimeSpan.FromMinutes(10);

    private Dictionary<(string Uid, string Message), DateTimeOffset> _previous = [], _current = [];

    private Dictionary<string, string[]> _previousWarnings = [], _currentWarnings = [];

    /// <summary>The UID of the DaemonSet that a sweep has deleted, which the cache may still show.</summary>
    public string? DeletedProxies { get; set; }

    /// <summary>Forgets the problems that the last sweep did not see.</summary>
    public void StartSweep()
    {
        _previous = _current;
        _current = [];
        _previousWarnings = _currentWarnings;
        _currentWarnings = [];
    }

    /// <summary>Notes the messages of an Ingress's warnings, and returns those that it no longer has.</summary>
    public IEnumerable<string> ReplaceWarnings(string uid, string[] messages)
    {
        if (messages.Length > 0) _currentWarnings[uid] = messages;
        return _previousWarnings.GetValueOrDefault(uid, []).Except(messages);
    }

    /// <summary>Returns whether an Ingress's problem needs an event, and if so assumes that it gets one.</summary>
    public bool ShouldReport(string uid, string message, DateTimeOffset now)
    {
        var isDue = !_previous.TryGetValue((uid, message), out var last) || now - last >= RepeatInterval;
        _current[(uid, message)] = isDue ? now : last;
        return isDue;
    }
}
