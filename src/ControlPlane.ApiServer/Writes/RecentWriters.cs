namespace ControlPlane.ApiServer.Writes;

/// <summary>
/// Records who made the most recent writes through this server, for the dashboard's change history. It is in memory
/// only and is not an audit log.
/// </summary>
internal sealed class RecentWriters
{
    private const int CountMax = 4096;

    // Kubernetes' length limit for field managers.
    private const int ToolLengthMax = 128;

    private readonly Queue<(long Revision, string Caller, string? Tool)> _writes = [];

    public void Add(long revision, WriteRequest request)
    {
        var tool = request.FieldManager is { Length: > 0 and <= ToolLengthMax } named ? named : null;
        lock (_writes)
        {
            if (_writes.Count == CountMax) _writes.Dequeue();
            _writes.Enqueue((revision, request.Caller.Name, tool));
        }
    }

    /// <returns>For example <c>admin (kubectl-edit)</c>, or null if unknown.</returns>
    public string? Find(long revision)
    {
        lock (_writes)
        {
            var (_, caller, tool) = _writes.FirstOrDefault(write => write.Revision == revision);
            return tool is null ? caller : $"{caller} ({tool})";
        }
    }
}
