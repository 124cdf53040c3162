using System.Globalization;
using System.Numerics;

namespace ControlPlane.Placement.Columns;

/// <summary>A set of one node's GPUs, as a bit mask by GPU index.</summary>
public readonly record struct GpuSet(ulong Bits)
{
    /// <summary>The maximum number of GPUs per node. Any more are not used.</summary>
    public const int CountMax = 64;

    public int Count => BitOperations.PopCount(Bits);

    /// <summary>
    /// Parses a list such as <c>0,3</c>. Returns null unless it is a list of indexes below <see cref="CountMax"/>.
    /// </summary>
    public static GpuSet? Parse(string? text)
    {
        var bits = 0UL;
        foreach (var word in (text ?? "").Split(','))
        {
            if (!int.TryParse(word, NumberStyles.None, CultureInfo.InvariantCulture, out var gpu) || gpu >= CountMax)
            {
                return null;
            }

            bits |= 1UL << gpu;
        }

        return new(bits);
    }

    /// <summary>Returns the GPU indexes, such as <c>0,3</c>.</summary>
    public override string ToString()
    {
        var bits = Bits;
        return string.Join(',', Enumerable.Range(0, CountMax).Where(gpu => (bits >> gpu & 1) != 0));
    }
}
