using System.Collections.Immutable;
using System.Globalization;
using System.Text.Json.Nodes;

namespace ControlPlane.Api.Documents;

/// <summary>
/// The JSONPath subset used by the printer columns and subresources of custom kinds, such as
/// <c>.status.conditions[?(@.type=="Ready")].status</c>. Supports names, indexes, <c>[*]</c> and equality filters, but
/// not ranges, <c>..</c> or other operators.
/// </summary>
internal sealed class JsonPath
{
    private readonly ImmutableArray<Step> _steps;

    private JsonPath(ImmutableArray<Step> steps) => _steps = steps;

    /// <summary>
    /// The path's field names, or null if it has other kinds of steps. Only a path of names is writable.
    /// </summary>
    public ImmutableArray<string>? Names =>
        _steps.All(step => step is Step.Member) ? [.. _steps.Select(step => ((Step.Member)step).Name)] : null;

    /// <summary>Parses a path. Returns null if it is invalid or unsupported.</summary>
    public static JsonPath? TryParse(string text)
    {
        var steps = ImmutableArray.CreateBuilder<Step>();
        var rest = text.AsSpan();
        while (rest.Length > 0)
        {
            if (Next(ref rest) is not { } step) return null;
            steps.Add(step);
        }

        return steps.Count == 0 ? null : new JsonPath(steps.ToImmutable());
    }

    /// <summary>Returns all values that match the path, in document order.</summary>
    public List<JsonNode> Find(JsonNode? document)
    {
        List<JsonNode> found = document is null ? [] : [document];
        foreach (var step in _steps)
        {
            found = [.. found.SelectMany(step.From).OfType<JsonNode>()];
            if (found.Count == 0) break;
        }

        return found;
    }

    private static Step? Next(ref ReadOnlySpan<char> rest)
    {
        if (rest[0] == '.')
        {
            rest = rest[1..];
            return rest.Length > 0 && rest[0] == '[' ? Bracket(ref rest) : Member(ref rest);
        }

        return rest[0] == '[' ? Bracket(ref rest) : null;
    }

    // A backslash escapes the next character: .metadata.annotations.example\.dev/owner
    private static Step? Member(ref ReadOnlySpan<char> rest)
    {
        var name = new System.Text.StringBuilder();
        var at = 0;
        for (; at < rest.Length && rest[at] is not ('.' or '['); at++)
        {
            if (rest[at] == '\\' && ++at == rest.Length) return null;
            name.Append(rest[at]);
        }

        rest = rest[at..];
        if (name.Length == 0) return null;
        return name.ToString() == "*" ? new Step.All() : new Step.Member(name.ToString());
    }

    private static Step? Bracket(ref ReadOnlySpan<char> rest)
    {
        var end = rest.StartsWith("[?(") ? rest.IndexOf(")]") + 1 : rest.IndexOf(']');
        if (end <= 0) return null;
        var inside = rest[1..end].Trim();
        rest = rest[(end + 1)..];
        if (inside is "*") return new Step.All();
        if (inside.Length > 1 && inside[0] is '\'' or '"') return new Step.Member(inside[1..^1].ToString());
        if (int.TryParse(inside, NumberStyles.AllowLeadingSign, null, out var index)) return new Step.Element(index);
        return inside.StartsWith("?(") && inside[^1] == ')' ? Filter(inside[2..^1].Trim()) : null;
    }

    private static Step.Having? Filter(ReadOnlySpan<char> condition)
    {
        var equals = condition.IndexOf("==");
        if (equals < 0 || condition[0] != '@') return null;
        var wanted = condition[(equals + 2)..].Trim();
        if (wanted.Length > 1 && wanted[0] is '\'' or '"') wanted = wanted[1..^1];
        return TryParse(condition[1..equals].Trim().ToString()) is { } path
            ? new Step.Having(path, wanted.ToString())
            : null;
    }

    private closed record Step
    {
        /// <summary>Applies this step to a node.</summary>
        public abstract IEnumerable<JsonNode?> From(JsonNode node);

        public sealed record Member(string Name) : Step
        {
            public override IEnumerable<JsonNode?> From(JsonNode node) => [node.At(Name)];
        }

        /// <param name="Index">A negative index counts from the end.</param>
        public sealed record Element(int Index) : Step
        {
            public override IEnumerable<JsonNode?> From(JsonNode node)
            {
                if (node is not JsonArray items) return [];
                var at = Index < 0 ? items.Count + Index : Index;
                return at >= 0 && at < items.Count ? [items[at]] : [];
            }
        }

        public sealed record All : Step
        {
            public override IEnumerable<JsonNode?> From(JsonNode node) => node switch
            {
                JsonArray items => items,
                JsonObject members => members.Select(member => member.Value),
                _ => [],
            };
        }

        public sealed record Having(JsonPath Path, string Value) : Step
        {
            public override IEnumerable<JsonNode?> From(JsonNode node) =>
                new All().From(node).OfType<JsonNode>()
                    .Where(item => Path.Find(item).Any(value => value.ToString() == Value));
        }
    }
}
