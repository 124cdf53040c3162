using System.Text;

namespace ControlPlane.Tests.Fuzzing;

/// <summary>Derives inputs from valid ones by a few random edits. A seed always yields the same sequence.</summary>
/// <param name="tokens">Strings that mean something to the parser.</param>
internal sealed class Mutator(int seed, IReadOnlyList<byte[]> samples, IEnumerable<string> tokens)
{
    private const int LengthMax = 1 << 16;

    // The limits of integers: in binary, as varints, and in decimal.
    private static readonly byte[][] Boundaries =
    [
        .. "00 01 7f 80 ff c00c ffff 00000000 7fffffff 80000000 ffffffff ffffffff07 ffffffffffffffff7f"
            .Split(' ').Append("ffffffffffffffffff01").Select(Convert.FromHexString),
        .. "0 -1 2147483647 2147483648 9223372036854775807 -9223372036854775808 18446744073709551615 1e308 77777777777"
            .Split(' ').Select(Encoding.ASCII.GetBytes),
    ];

    private readonly Random _random = new(seed);
    private readonly byte[][] _tokens = [.. Boundaries, .. tokens.Select(Encoding.UTF8.GetBytes)];

    public byte[] Next()
    {
        var input = Pick(samples);
        do input = Edit(input);
        while (_random.Next(2) == 0);
        return input;
    }

    private byte[] Edit(byte[] input)
    {
        var at = _random.Next(input.Length + 1);
        var token = Pick(_tokens);
        // Prefer content to padding, which is most of a tar archive.
        for (var tries = 0; tries < 8 && input.ElementAtOrDefault(at) == 0; tries++) at = _random.Next(input.Length);
        var length = Math.Min(input.Length - at, 1 + _random.Next(1 << _random.Next(7)));
        return _random.Next(12) switch
        {
            0 or 1 => Replace(1, [(byte)(input.ElementAtOrDefault(at) ^ (1 << _random.Next(8)))]),
            2 => Replace(1, [(byte)_random.Next(256)]),
            3 or 4 => Replace(token.Length, token),
            5 => Replace(0, token),
            6 or 7 => Replace(input.Skip(at).TakeWhile(one => char.IsAsciiLetterOrDigit((char)one)).Count(), token),
            8 => Replace(length, []),
            9 => input[..at],
            10 => Replace(length, SliceOf(Pick(samples))),
            // Repetition finds unbounded recursion and quadratic loops.
            _ => Replace(0, [.. Enumerable.Repeat(_random.Next(2) == 0 ? token : input[at..(at + length)],
                1 << _random.Next(1 + _random.Next(15))).SelectMany(part => part).Take(LengthMax)]),
        };

        byte[] Replace(int count, byte[] bytes) =>
            [.. input.AsSpan(0, at), .. bytes, .. input.AsSpan(Math.Min(input.Length, at + count))];
    }

    private byte[] SliceOf(byte[] bytes) => [.. bytes.Skip(_random.Next(bytes.Length)).Take(_random.Next(64))];

    private byte[] Pick(IReadOnlyList<byte[]> all) => all[_random.Next(all.Count)];
}
