namespace ControlPlane.Api.Kinds.Queues;

/// <summary>Finds the gap in a queue's line of parents.</summary>
internal static class QueueAncestry
{
    /// <summary>Returns the name of the ancestor that does not exist, or null.</summary>
    /// <param name="specOf">Returns null for a queue that does not exist.</param>
    public static string? MissingAbove(string queue, Func<string, QueueSpec?> specOf)
    {
        HashSet<string> seen = [queue];
        var name = specOf(queue)?.Parent;
        while (!string.IsNullOrEmpty(name) && seen.Add(name))
        {
            if (specOf(name) is not { } spec) return name == Queue.DefaultName ? null : name;
            name = spec.Parent;
        }

        return null;
    }
}
