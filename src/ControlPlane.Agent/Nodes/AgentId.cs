namespace ControlPlane.Agent.Nodes;

/// <summary>Generated once per data directory, so that the agent keeps its identity across restarts.</summary>
internal static class AgentId
{
    public static string PathIn(string directory) => Path.Combine(directory, "agent-id");

    public static string ReadOrCreate(string directory)
    {
        var path = PathIn(directory);
        if (File.Exists(path) && File.ReadAllText(path).Trim() is { Length: > 0 } known) return known;
        var generated = Guid.NewGuid().ToString();
        AtomicFile.Write(path, generated, AtomicFile.WorldReadable, Durability.PowerLoss);
        return generated;
    }
}
