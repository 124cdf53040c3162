namespace ControlPlane.Conformance.Soak;

/// <summary>What the cluster has acknowledged, and so must keep. Not thread-safe.</summary>
/// <param name="subject">What the entries are, in the plural.</param>
/// <param name="fail">Receives each loss once.</param>
internal sealed class Ledger(string subject, Action<string> fail)
{
    private const int NamesMax = 10;

    private readonly Dictionary<string, string> _contents = [];

    public IReadOnlyCollection<string> Keys => _contents.Keys;

    public void Record(string key, string content = "") => _contents.Add(key, content);

    /// <param name="read">Returns an entry's stored content, or null if it is missing.</param>
    public void Verify(string occasion, Func<string, string?> read)
    {
        if (_contents.Count == 0) fail($"no {subject} were acknowledged, so none were verified {occasion}");
        var lost = _contents.Keys.Where(key => read(key) != _contents[key]).ToList();
        if (lost.Count == 0) return;

        fail($"{lost.Count} of {_contents.Count} acknowledged {subject} are lost or changed {occasion}: "
            + string.Join(", ", lost.Take(NamesMax)));
        foreach (var key in lost) _contents.Remove(key);
    }

    /// <summary>For entries without content, such as rows.</summary>
    public void Verify(string occasion, HashSet<string> storedKeys) =>
        Verify(occasion, key => storedKeys.Contains(key) ? "" : null);
}
