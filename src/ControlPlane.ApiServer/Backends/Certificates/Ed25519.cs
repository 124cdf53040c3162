using System.Numerics;
using System.Security.Cryptography;

namespace ControlPlane.ApiServer.Backends.Certificates;

/// <summary>
/// Verifies Ed25519 signatures (RFC 8032, 5.1.7), which .NET cannot. It is not constant-time, so it must never be given
/// a secret.
/// </summary>
internal static class Ed25519
{
    private const int Size = 32;

    private static readonly BigInteger Prime = BigInteger.Pow(2, 255) - 19;

    private static readonly BigInteger Order = BigInteger.Pow(2, 252)
        + new BigInteger(Convert.FromHexString("14def9dea2f79cd65812631a5cf5d3ed"), isBigEndian: true);

    private static readonly BigInteger D = Reduce(-121_665 * Invert(121_666));
    private static readonly Point Base = PointAt(Reduce(4 * Invert(5)), isXOdd: false)!;

    public static bool Verify(byte[] publicKey, byte[] message, byte[] signature)
    {
        if (publicKey.Length != Size || signature.Length != 2 * Size) return false;
        var s = new BigInteger(signature.AsSpan(Size), isUnsigned: true);
        if (s >= Order || Decode(publicKey) is not { } key || Decode(signature[..Size]) is not { } r) return false;
        var hash = SHA512.HashData([.. signature[..Size], .. publicKey, .. message]);
        var left = Multiply(Base, s);
        var right = Add(r, Multiply(key, new BigInteger(hash, isUnsigned: true) % Order));
        return Reduce((left.X * right.Z) - (right.X * left.Z)).IsZero
            && Reduce((left.Y * right.Z) - (right.Y * left.Z)).IsZero;
    }

    // The encoding is y, with the lowest bit of x as its highest bit.
    private static Point? Decode(byte[] encoded)
    {
        var y = new BigInteger(encoded, isUnsigned: true) % BigInteger.Pow(2, 255);
        return y < Prime ? PointAt(y, isXOdd: encoded[^1] >= 0x80) : null;
    }

    private static Point? PointAt(BigInteger y, bool isXOdd)
    {
        var square = Reduce(((y * y) - 1) * Invert((D * y * y) + 1));
        var x = BigInteger.ModPow(square, (Prime + 3) / 8, Prime);
        if (Reduce(x * x) != square) x = Reduce(x * BigInteger.ModPow(2, (Prime - 1) / 4, Prime));
        if (Reduce(x * x) != square || (x.IsZero && isXOdd)) return null;
        if (x.IsEven == isXOdd) x = Prime - x;
        return new(x, y, 1, Reduce(x * y));
    }

    private static Point Multiply(Point point, BigInteger scalar)
    {
        var sum = new Point(0, 1, 1, 0);
        for (; !scalar.IsZero; scalar >>= 1)
        {
            if (!scalar.IsEven) sum = Add(sum, point);
            point = Add(point, point);
        }

        return sum;
    }

    // The names are those of RFC 8032, 5.1.4.
    private static Point Add(Point one, Point other)
    {
        var a = Reduce((one.Y - one.X) * (other.Y - other.X));
        var b = Reduce((one.Y + one.X) * (other.Y + other.X));
        var c = Reduce(2 * D * one.T * other.T);
        var d = Reduce(2 * one.Z * other.Z);
        var e = b - a;
        var f = d - c;
        var g = d + c;
        var h = b + a;
        return new(Reduce(e * f), Reduce(g * h), Reduce(f * g), Reduce(e * h));
    }

    private static BigInteger Invert(BigInteger value) => BigInteger.ModPow(Reduce(value), Prime - 2, Prime);

    private static BigInteger Reduce(BigInteger value)
    {
        var remainder = value % Prime;
        return remainder.Sign < 0 ? remainder + Prime : remainder;
    }

    /// <summary>A point in extended coordinates: x = X/Z, y = Y/Z and xy = T/Z.</summary>
    private sealed record Point(BigInteger X, BigInteger Y, BigInteger Z, BigInteger T);
}
