using ControlPlane.Api.Documents;
using ControlPlane.Api.Patterns;
using ControlPlane.Api.Quantities;
using ControlPlane.Api.Rules;

namespace ControlPlane.Api.Expressions;

/// <summary>Classifies and compares CEL values of any type.</summary>
internal static class Values
{
    public static CelKind KindOf(object? value) => value switch
    {
        null => CelKind.Null,
        bool => CelKind.Bool,
        long => CelKind.Int,
        ulong => CelKind.Uint,
        double => CelKind.Double,
        // Literal patterns are precompiled, but still count as strings.
        string or Pattern => CelKind.String,
        byte[] => CelKind.Bytes,
        TimeSpan => CelKind.Duration,
        DateTimeOffset => CelKind.Timestamp,
        ListValue => CelKind.List,
        MapValue => CelKind.Map,
        Optional => CelKind.Optional,
        Quantity => CelKind.Quantity,
        NetworkAddress => CelKind.Ip,
        NetworkRange => CelKind.Cidr,
        WebUrl => CelKind.Url,
        NamedFormat => CelKind.Format,
        SemanticVersion => CelKind.Version,
        AuthorizerValue step => step.Kind,
        _ => CelKind.Type,
    };

    /// <summary>Returns the cost of reading a whole value, in addition to the first step.</summary>
    public static long SizeOf(object? value) => value switch
    {
        string text => text.Length / 10,
        byte[] bytes => bytes.Length / 10,
        ListValue list => list.Count,
        MapValue map => map.Count,
        _ => 0,
    };

    /// <summary>
    /// Returns whether two values are equal, treating 1, 1u and 1.0 as equal. Returns false if the budget is exhausted.
    /// </summary>
    public static bool AreEqual(object? one, object? other, Budget budget)
    {
        if (!budget.Spend(1 + Math.Min(SizeOf(one), SizeOf(other)))) return false;
        return (one, other) switch
        {
            (string text, string same) => text == same,
            (ListValue list, ListValue same) => AreEqual(list, same, budget),
            (MapValue map, MapValue same) => AreEqual(map, same, budget),
            (byte[] bytes, byte[] same) => bytes.AsSpan().SequenceEqual(same),
            (Optional value, Optional same) => value.HasValue == same.HasValue
                && AreEqual(value.Value, same.Value, budget),
            (CelType type, CelType same) => type.Kind == same.Kind,
            (CelError, _) or (_, CelError) => false,
            (long or ulong or double, long or ulong or double) => Compare(one, other) == 0,
            _ => Equals(one, other),
        };
    }

    /// <summary>Compares two values, as <c>IComparer</c> does.</summary>
    /// <returns>Null if the values are not ordered.</returns>
    public static int? Compare(object? one, object? other) => (one, other) switch
    {
        (long left, long right) => left.CompareTo(right),
        (string left, string right) => CompareByCodePoint(left, right),
        (bool left, bool right) => left.CompareTo(right),
        (byte[] left, byte[] right) => left.AsSpan().SequenceCompareTo(right),
        (TimeSpan left, TimeSpan right) => left.CompareTo(right),
        (DateTimeOffset left, DateTimeOffset right) => left.CompareTo(right),
        (Quantity left, Quantity right) => left.CompareTo(right),
        (double left, _) when double.IsNaN(left) => null,
        (_, double right) when double.IsNaN(right) => null,
        (double or long or ulong, double) or (double, long or ulong) => ToDouble(one).CompareTo(ToDouble(other)),
        (long or ulong, long or ulong) => ToInteger(one).CompareTo(ToInteger(other)),
        _ => null,
    };

    // In UTF-16, surrogates sort below the last characters of the basic plane, although their code points are higher.
    private static int CompareByCodePoint(string left, string right)
    {
        var at = left.AsSpan().CommonPrefixLength(right);
        if (at == left.Length || at == right.Length) return left.Length.CompareTo(right.Length);
        return (char.IsSurrogate(left[at]), left[at]).CompareTo((char.IsSurrogate(right[at]), right[at]));
    }

    public static Int128 ToInteger(object? number) => number is ulong large ? large : (long)number!;

    public static double ToDouble(object? number) => number switch
    {
        double fraction => fraction,
        ulong large => large,
        _ => (long)number!,
    };

    private static bool AreEqual(ListValue one, ListValue other, Budget budget)
    {
        if (one.Count != other.Count) return false;
        var isOrdered = !one.Type.IsSet && one.Type.ListKeys.IsEmpty;
        for (var i = 0; i < one.Count; i++)
        {
            var place = isOrdered ? i : other.Find(one[i], i, budget);
            if (place < 0 || !AreEqual(one[i], other[place], budget)) return false;
        }

        return true;
    }

    private static bool AreEqual(MapValue one, MapValue other, Budget budget)
    {
        if (one.Count != other.Count) return false;
        foreach (var key in one.Keys)
        {
            one.TryGetForEquality(key, out var mine);
            if (!other.TryGetForEquality(key, out var theirs) || !AreEqual(mine, theirs, budget)) return false;
        }

        return true;
    }
}
