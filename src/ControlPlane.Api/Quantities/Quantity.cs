namespace ControlPlane.Api.Quantities;

/// <summary>
/// A Kubernetes quantity such as <c>500m</c>, <c>1.5Gi</c> or <c>2e3</c>: an exact decimal with nano precision, and its
/// suffix format.
/// </summary>
/// <remarks>
/// Stored as a 128-bit count of billionths. As in Kubernetes, values are capped at ±(2^63 - 1), and smaller fractions
/// are rounded away from zero so that a nonzero request never becomes zero.
/// </remarks>
public readonly struct Quantity : IEquatable<Quantity>, IComparable<Quantity>
{
    private const long NanoPerUnit = 1_000_000_000;
    private const long NanoPerMilli = 1_000_000;
    private static readonly Int128 NanoMax = (Int128)long.MaxValue * NanoPerUnit;

    private readonly Int128 _nano;
    private readonly QuantityFormat _format;

    private Quantity(Int128 nano, QuantityFormat format)
    {
        _nano = Int128.Clamp(nano, -NanoMax, NanoMax);
        _format = format;
    }

    /// <summary>Zero, which is the default value.</summary>
    public static Quantity Zero => default;

    /// <summary>Creates a quantity from thousandths, such as millicores, with decimal suffixes.</summary>
    public static Quantity FromMilli(long milli) => new((Int128)milli * NanoPerMilli, QuantityFormat.DecimalSuffix);

    /// <summary>Creates a quantity from whole units, with decimal suffixes.</summary>
    public static Quantity FromValue(long value) => new((Int128)value * NanoPerUnit, QuantityFormat.DecimalSuffix);

    /// <summary>Creates a quantity from bytes, with binary suffixes.</summary>
    public static Quantity FromBytes(long bytes) => new((Int128)bytes * NanoPerUnit, QuantityFormat.BinarySuffix);

    public static bool TryParse(string text, out Quantity quantity) => QuantitySyntax.Read(text, out quantity) is null;

    /// <summary>Parses a quantity.</summary>
    /// <exception cref="FormatException">The string is not a valid quantity.</exception>
    public static Quantity Parse(string text) => QuantitySyntax.Read(text, out var quantity) is { } rejection
        ? throw new FormatException(rejection) : quantity;

    internal static Quantity FromNano(Int128 nano, QuantityFormat format) => new(nano, format);

    /// <summary>
    /// The value in thousandths, such as millicores, rounded up and capped at <see cref="long.MaxValue"/>.
    /// </summary>
    public long MilliValue => Scaled(NanoPerMilli);

    /// <summary>The value in whole units, such as bytes, rounded up.</summary>
    public long Value => Scaled(NanoPerUnit);

    public bool IsZero => _nano == 0;

    public bool IsNegative => _nano < 0;

    internal Int128 Nano => _nano;

    internal QuantityFormat Format => _format;

    /// <summary>Adds two quantities. The result has the left operand's format unless that operand is zero.</summary>
    public static Quantity operator +(Quantity left, Quantity right) =>
        new(left._nano + right._nano, left.IsZero ? right._format : left._format);

    /// <summary>
    /// Subtracts two quantities. The result has the left operand's format unless that operand is zero.
    /// </summary>
    public static Quantity operator -(Quantity left, Quantity right) =>
        new(left._nano - right._nano, left.IsZero ? right._format : left._format);

    public static bool operator ==(Quantity left, Quantity right) => left._nano == right._nano;

    public static bool operator !=(Quantity left, Quantity right) => left._nano != right._nano;

    public static bool operator <(Quantity left, Quantity right) => left._nano < right._nano;

    public static bool operator >(Quantity left, Quantity right) => left._nano > right._nano;

    public static bool operator <=(Quantity left, Quantity right) => left._nano <= right._nano;

    public static bool operator >=(Quantity left, Quantity right) => left._nano >= right._nano;

    public int CompareTo(Quantity other) => _nano.CompareTo(other._nano);

    public bool Equals(Quantity other) => _nano == other._nano;

    public override bool Equals(object? obj) => obj is Quantity other && Equals(other);

    public override int GetHashCode() => _nano.GetHashCode();

    /// <summary>
    /// Returns the canonical form: an integer with the largest suffix that keeps it exact. For example, <c>0.5</c>
    /// becomes <c>500m</c> and <c>1024Mi</c> becomes <c>1Gi</c>.
    /// </summary>
    public override string ToString() => QuantitySyntax.Write(this);

    private long Scaled(long nanoPerStep)
    {
        var (quotient, remainder) = Int128.DivRem(_nano, nanoPerStep);
        if (remainder != 0) quotient += _nano < 0 ? -1 : 1;
        return (long)Int128.Clamp(quotient, -long.MaxValue, long.MaxValue);
    }
}

/// <summary>The suffix format of a quantity.</summary>
internal enum QuantityFormat
{
    /// <summary><c>m</c>, none, <c>k</c>, <c>M</c> …</summary>
    DecimalSuffix,

    /// <summary><c>Ki</c>, <c>Mi</c> …</summary>
    BinarySuffix,

    /// <summary><c>e3</c>, <c>e6</c> …</summary>
    DecimalExponent,
}
