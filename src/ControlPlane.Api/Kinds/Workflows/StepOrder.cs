namespace ControlPlane.Api.Kinds.Workflows;

/// <summary>Sorts a workflow's steps topologically.</summary>
public static class StepOrder
{
    /// <summary>
    /// Groups the steps so that each depends only on earlier groups, and otherwise keeps their order. Omits steps that
    /// depend on a cycle or on an unknown step.
    /// </summary>
    public static IReadOnlyList<IReadOnlyList<WorkflowStep>> Layers(IReadOnlyList<WorkflowStep> steps)
    {
        var layers = new List<IReadOnlyList<WorkflowStep>>();
        var placed = new HashSet<string>();
        while (steps.Where(step => !placed.Contains(step.Name) && step.After.All(placed.Contains)).ToList()
            is [_, ..] layer)
        {
            layers.Add(layer);
            placed.UnionWith(layer.Select(step => step.Name));
        }

        return layers;
    }

    /// <summary>Returns the names of the steps that a step runs after, directly or indirectly.</summary>
    /// <param name="steps">Their names must be unique, and include every name in <c>after</c>.</param>
    public static IReadOnlySet<string> Ancestors(IReadOnlyList<WorkflowStep> steps, string name)
    {
        var parents = steps.ToDictionary(step => step.Name, step => step.After);
        var found = new HashSet<string>();
        var pending = new Stack<string>([name]);
        while (pending.TryPop(out var next))
        {
            foreach (var parent in parents[next].Where(found.Add)) pending.Push(parent);
        }

        return found;
    }

    /// <summary>Returns a cycle, with its first name repeated at the end, or null.</summary>
    /// <param name="steps">Their names must be unique, and include every name in <c>after</c>.</param>
    internal static List<string>? FindCycle(IReadOnlyList<WorkflowStep> steps)
    {
        var blocked = steps.ExceptBy(Layers(steps).SelectMany(layer => layer, (_, step) => step.Name), NameOf).ToList();
        if (blocked.Count == 0) return null;
        var path = new List<string>();
        var current = blocked[0];
        while (!path.Contains(current.Name))
        {
            path.Add(current.Name);
            current = blocked.First(step => current.After.Contains(step.Name));
        }

        return [.. path.SkipWhile(name => name != current.Name), current.Name];

        static string NameOf(WorkflowStep step) => step.Name;
    }
}
