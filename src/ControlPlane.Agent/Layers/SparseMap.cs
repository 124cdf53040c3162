using System.Globalization;

namespace ControlPlane.Agent.Layers;

/// <summary>A part of a sparse file that has data.</summary>
internal readonly record struct SparseSegment(long Offset, long Length);

/// <summary>Validates the map of a sparse file, whichever of GNU tar's four formats it came in.</summary>
internal static class SparseMap
{
    /// <summary>Bounds the memory of one map.</summary>
    public const int SegmentsMax = 1 << 20;

    /// <param name="numbers">Offset and length of each segment, in turn.</param>
    /// <param name="dataBytes">The size of the entry's content, which is the segments' data.</param>
    /// <param name="sizeBytes">The size of the file with its holes.</param>
    /// <exception cref="InvalidDataException">The segments overlap, or disagree with the sizes.</exception>
    public static List<SparseSegment> Of(string name, IEnumerable<long> numbers, long dataBytes, long sizeBytes)
    {
        var segments = new List<SparseSegment>();
        long end = 0;
        foreach (var pair in numbers.Chunk(2))
        {
            if (pair is not [var offset, var length] || offset < end || length < 0 || length > sizeBytes - offset
                || segments.Count == SegmentsMax)
            {
                throw Damaged(name);
            }

            segments.Add(new(offset, length));
            end = offset + length;
        }

        return segments.Sum(segment => segment.Length) == dataBytes ? segments : throw Damaged(name);
    }

    public static long ParseNumber(string name, string text) =>
        long.TryParse(text, NumberStyles.None, CultureInfo.InvariantCulture, out var number)
            ? number : throw Damaged(name);

    public static InvalidDataException Damaged(string name) => new($"archive: the sparse map of {name} is damaged");
}
