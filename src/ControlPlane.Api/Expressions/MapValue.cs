using System.Text.Json.Nodes;

namespace ControlPlane.Api.Expressions;

/// <summary>A CEL map or object.</summary>
internal abstract class MapValue
{
    public abstract int Count { get; }

    public abstract IEnumerable<object> Keys { get; }

    /// <param name="value">Null for a member that is present with a JSON null.</param>
    public abstract bool TryGet(object? key, out object? value);

    /// <summary>Like <see cref="TryGet"/>, but also finds the fields that the schema does not name.</summary>
    public virtual bool TryGetForEquality(object key, out object? value) => TryGet(key, out value);

    /// <summary>Returns whether a member's value counts as absent, as a null field of an object does.</summary>
    public virtual bool IsAbsent(object? value) => false;

    public static MapValue Of(Dictionary<object, object?> members) => new Built(members);

    /// <summary>Wraps a JSON object. Members are converted on access.</summary>
    /// <param name="type">A map or object type.</param>
    public static MapValue Of(JsonObject members, CelType type) => new Json(members, type);

    /// <summary>Normalizes a key, so that 1, 1u and 1.0 are equal.</summary>
    public static object? KeyOf(object? key) => key switch
    {
        ulong number and <= long.MaxValue => (long)number,
        double number when double.IsInteger(number) && Math.Abs(number) < 1L << 53 => (long)number,
        _ => key,
    };

    private sealed class Built(Dictionary<object, object?> members) : MapValue
    {
        public override int Count => members.Count;

        public override IEnumerable<object> Keys => members.Keys;

        public override bool TryGet(object? key, out object? value)
        {
            value = null;
            return KeyOf(key) is { } known && members.TryGetValue(known, out value);
        }
    }

    private sealed class Json(JsonObject members, CelType type) : MapValue
    {
        public override int Count => members.Count;

        public override IEnumerable<object> Keys => members.Select(member => member.Key);

        public override bool TryGet(object? key, out object? value)
        {
            value = null;
            if (key is not string name || !members.TryGetPropertyValue(name, out var node)) return false;
            var member = type.Kind == CelKind.Object ? type.Fields.GetValueOrDefault(name) : type.Element;
            // Fields that are not in the schema are invisible to CEL.
            if (member is null) return false;
            value = JsonValues.Read(node, member);
            return true;
        }

        public override bool TryGetForEquality(object key, out object? value)
        {
            if (TryGet(key, out value)) return true;
            if (key is not string name || !members.TryGetPropertyValue(name, out var node)) return false;
            value = JsonValues.Read(node, CelType.Dyn);
            return true;
        }

        public override bool IsAbsent(object? value) => value is null && type.Kind == CelKind.Object;
    }
}
