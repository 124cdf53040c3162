using System.Globalization;
using System.Text.Json.Nodes;
using ControlPlane.Placement.Queues;
using ControlPlane.Scheduling.Constraints;

namespace ControlPlane.Scheduling.State;

/// <summary>Carries <see cref="PastUsage"/> from one leader to the next, in each Queue's status.</summary>
/// <remarks>
/// It is written only together with another change of the status. While the status is unchanged, the queue holds the
/// same amounts, so a new leader can account for the time since.
/// </remarks>
internal sealed class StoredUsage(ClusterState state)
{
    public const string Field = "pastUsage";

    private const string RevocablePrefix = "revocable-";

    // The Queues that were observed before Restore. Null afterward.
    private Dictionary<string, ResourceObject>? _queues = [];

    public void Observe(ResourceObject queue) => _queues?[queue.Name] = queue;

    /// <summary>Adopts what an earlier leader stored. Call it once, after the first objects were applied.</summary>
    public void Restore()
    {
        var tree = state.Queues.Tree;
        var statuses = _queues!.ToDictionary(queue => queue.Key, queue => queue.Value.ToDocument().Object("status"));
        var children = tree.All.ToLookup(queue => queue.Parent);
        _queues = null;
        foreach (var queue in tree.All)
        {
            var stored = statuses.GetValueOrDefault(queue.Name).Object(Field);
            if (stored is null || !Timestamps.TryParse(stored.Text("time"), out var time)) continue;
            var retained = state.Usage.RetainedAfter(state.Usage.Now - time);
            Add(queue, stored.Object("average"), retained);
            Add(queue, UsedBy(queue), 1 - retained);
            if (tree.Find(queue.Name) is not { } own || own == queue) continue;
            Add(own, stored.Object("own"), retained);
            Add(own, UsedBy(queue), 1 - retained);
            foreach (var child in children[queue]) Add(own, UsedBy(child), retained - 1);
        }

        JsonObject? UsedBy(QueueNode queue) => statuses.GetValueOrDefault(queue.Name).Object("used");
    }

    /// <summary>Returns the value of a queue's field, or null if it has none.</summary>
    public JsonObject? Of(QueueNode queue)
    {
        var tree = state.Queues.Tree;
        // A queue without siblings takes no turns.
        if (tree.All.Count < 2) return null;
        var stored = new JsonObject { ["time"] = Timestamps.Format(state.Usage.Now) };
        if (AmountsOf(queue) is { Count: > 0 } average) stored["average"] = average;
        var own = tree.Find(queue.Name)!;
        if (own != queue && AmountsOf(own) is { Count: > 0 } ownAverage) stored["own"] = ownAverage;
        return stored;
    }

    private void Add(QueueNode queue, JsonObject? amounts, double factor)
    {
        var nodes = state.Nodes;
        var past = state.Queues.Tree.Past;
        foreach (var (key, value) in amounts ?? [])
        {
            var isRevocable = key is RevocablePrefix + "cpu" or RevocablePrefix + "memory";
            var name = isRevocable ? key[RevocablePrefix.Length..] : key;
            if (nodes.RequestedResourceId(name) is not { } resource || nodes.IsHostPort(resource)) continue;
            if (isRevocable) resource = nodes.RevocableOf(resource);
            var amount = AmountOf(name, value?.ToString() ?? "");
            past.Set(queue, resource, Math.Max(0, past.Of(queue, resource) + (amount * factor)));
        }
    }

    // Reads a decimal number or a quantity. Anyone who may write the status can store anything, which counts as 0.
    private static double AmountOf(string name, string text)
    {
        if (double.TryParse(text, NumberStyles.Float, CultureInfo.InvariantCulture, out var number))
        {
            return number is >= 0 and <= long.MaxValue ? number * PodDemand.AmountOfOne(name) : 0;
        }

        return Math.Max(0, PodDemand.Read(new Dictionary<string, string> { [name] = text }).Sum(one => one.Value));
    }

    // Not quantities, which are rounded to a thousandth: that is two minutes of one GPU.
    private JsonObject AmountsOf(QueueNode queue)
    {
        var nodes = state.Nodes;
        var tree = state.Queues.Tree;
        var byName = new SortedDictionary<string, JsonNode?>(StringComparer.Ordinal);
        foreach (var resource in tree.Resources)
        {
            var name = nodes.ResourceName(nodes.RegularOf(resource));
            var amount = tree.Past.Of(queue, resource) / PodDemand.AmountOfOne(name);
            var text = amount.ToString("0.#######", CultureInfo.InvariantCulture);
            if (text != "0") byName[nodes.IsRevocable(resource) ? RevocablePrefix + name : name] = text;
        }

        return new(byName);
    }
}
