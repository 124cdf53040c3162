using System.Text.Json;
using System.Text.Json.Nodes;

namespace ControlPlane.Api.FieldManagement;

/// <summary>
/// An immutable set of field paths, as a trie over <see cref="PathElements"/>. A path can be a member without its
/// descendants, and the reverse.
/// </summary>
/// <remarks>
/// A set that was read from <c>fieldsV1</c> is parsed level by level on demand, and operations return unchanged
/// subtrees as they are. So a small patch pays only for the paths that it changes. Such a set is not thread-safe.
/// </remarks>
internal sealed class FieldSet
{
    // The key that marks a path with descendants as a member.
    private const string Self = ".";

    private static readonly JsonElement EmptyObject = JsonElement.Parse("{}"u8);

    private readonly JsonObject? _source;
    private Child[]? _children;
    private bool _isMember;

    private FieldSet(bool isMember, Child[] children)
    {
        _isMember = isMember;
        _children = children;
    }

    private FieldSet(JsonObject source) => _source = source;

    public static FieldSet Empty { get; } = new(false, []);

    /// <summary>The set that contains only the current path.</summary>
    public static FieldSet Leaf { get; } = new(true, []);

    public bool IsEmpty => ReferenceEquals(this, Empty);

    /// <summary>Whether the current path is in the set.</summary>
    public bool IsMember
    {
        get
        {
            if (_children is null) Parse();
            return _isMember;
        }
    }

    /// <summary>The non-empty subtrees, in ordinal order of their keys.</summary>
    public ReadOnlySpan<Child> Children => _children ?? Parse();

    /// <summary>Returns the subtree under a path element, or <see cref="Empty"/>.</summary>
    public FieldSet this[string key] =>
        Children.BinarySearch(new Child(key, Empty)) is >= 0 and var index ? Children[index].Set : Empty;

    /// <param name="children">Non-empty subtrees with distinct keys, in any order. Null for none.</param>
    public static FieldSet Of(bool isMember, List<Child>? children)
    {
        if (children is null or []) return isMember ? Leaf : Empty;
        children.Sort();
        return new(isMember, [.. children]);
    }

    /// <summary>Returns the set of one path of field names.</summary>
    public static FieldSet OfPath(params ReadOnlySpan<string> names) =>
        names.IsEmpty ? Leaf : new(false, [new(PathElements.OfField(names[0]), OfPath(names[1..]))]);

    /// <summary>Wraps a <c>fieldsV1</c> value, which must not change while the set is in use.</summary>
    public static FieldSet FromJson(JsonObject? fields) => fields is { Count: > 0 } ? new(fields) : Empty;

    /// <summary>Returns the set in the <c>FieldsV1</c> format.</summary>
    public JsonObject ToJson()
    {
        if (_source is not null) return (JsonObject)_source.DeepClone();
        // Unlike an empty JsonObject, this allocates no dictionary when it is written.
        if (Children.IsEmpty) return JsonObject.Create(EmptyObject)!;
        var json = new JsonObject();
        if (IsMember) json.Add(Self, JsonObject.Create(EmptyObject));
        foreach (var (key, set) in Children) json.Add(key, set.ToJson());
        return json;
    }

    public FieldSet Union(FieldSet other)
    {
        if (IsEmpty || other.IsEmpty) return IsEmpty ? other : this;
        var merged = Select(IsMember || other.IsMember, other, static (child, set) => child.Set.Union(set[child.Key]));
        List<Child>? added = null;
        foreach (var child in other.Children)
        {
            if (this[child.Key].IsEmpty) (added ??= []).Add(child);
        }

        added?.AddRange(merged.Children);
        return added is null ? merged : Of(merged.IsMember, added);
    }

    public FieldSet Intersect(FieldSet other) => IsEmpty || other.IsEmpty
        ? Empty
        : Select(IsMember && other.IsMember, other, static (child, set) => child.Set.Intersect(set[child.Key]));

    /// <summary>Removes the other set's members, but not their descendants.</summary>
    public FieldSet Except(FieldSet other) => IsEmpty || other.IsEmpty
        ? this
        : Select(IsMember && !other.IsMember, other, static (child, set) => child.Set.Except(set[child.Key]));

    /// <summary>Removes the other set's members and their descendants.</summary>
    public FieldSet ExceptSubtrees(FieldSet other)
    {
        if (IsEmpty || other.IsEmpty) return this;
        if (other.IsMember) return Empty;
        return Select(IsMember, other, static (child, set) => child.Set.ExceptSubtrees(set[child.Key]));
    }

    /// <summary>Maps each subtree. Returns this instance if nothing changes.</summary>
    public FieldSet Select<T>(bool isMember, T state, Func<Child, T, FieldSet> map)
    {
        var children = Children;
        List<Child>? mapped = null;
        for (var i = 0; i < children.Length; i++)
        {
            var set = map(children[i], state);
            if (mapped is null && ReferenceEquals(set, children[i].Set)) continue;
            mapped ??= [.. children[..i]];
            if (!set.IsEmpty) mapped.Add(new(children[i].Key, set));
        }

        return mapped is null && isMember == IsMember ? this : Of(isMember, mapped ?? [.. children]);
    }

    /// <summary>
    /// Lists the members as <c>.spec.ports[port=80]</c>. The members of each level come before their descendants.
    /// </summary>
    public List<string> ToPaths()
    {
        var paths = new List<string>();
        Add(this, "");
        return paths;

        void Add(FieldSet parent, string prefix)
        {
            foreach (var (key, set) in parent.Children)
            {
                if (set.IsMember) paths.Add(prefix + PathElements.Display(key));
            }

            foreach (var (key, set) in parent.Children)
            {
                if (!set.Children.IsEmpty) Add(set, prefix + PathElements.Display(key));
            }
        }
    }

    private Child[] Parse()
    {
        var hasSelf = _source!.ContainsKey(Self);
        var children = new Child[_source.Count - (hasSelf ? 1 : 0)];
        var count = 0;
        for (var i = 0; i < _source.Count; i++)
        {
            var (key, value) = _source.GetAt(i);
            if (key != Self) children[count++] = new(key, value is JsonObject inner ? new(inner) : Leaf);
        }

        Array.Sort(children);
        _isMember = hasSelf || children.Length == 0;
        return _children = children;
    }

    /// <summary>A subtree and the path element that leads to it.</summary>
    public readonly record struct Child(string Key, FieldSet Set) : IComparable<Child>
    {
        public int CompareTo(Child other) => string.CompareOrdinal(Key, other.Key);
    }
}
