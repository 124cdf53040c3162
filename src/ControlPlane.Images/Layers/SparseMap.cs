using System.Globalization;

namespace ControlPlane.Images.Layers;

/// <summary>A data segment of a sparse file.</summary>
internal readonly record struct SparseSegment(long Offset, long Length);

/// <summary>Validates the map of a sparse file in any of GNU tar's four formats.</summary>
internal static class SparseMap
{
    /// <summary>Bounds the memory of one map.</summary>
    public const int SegmentsMax = 1 << 20;

    /// <param name="numbers">Alternating offsets and lengths of the segments.</param>
    /// <param name="dataBytes">The size of the entry's content, which is the segments' data.</param>
    /// <param name="sizeBytes">The file size, including holes.</param>
    /// <exception cref="InvalidDataException">The segments overlap or do not match the sizes.</exception>
    public static List<SparseSegment> Of(string name, IEnumerable<long> numbers, long dataBytes, long sizeBytes)
    {
        var segments = new List<SparseSegment>();
        long end = 0;
        foreach (var pair in numbers.Chunk(2))
        {
            if (pair is not [var offset, var length] || offset < end || length < 0 || length > sizeBytes - offset
                || segments.Count == SegmentsMax)
            {
                throw Invalid(name);
            }

            segments.Add(new(offset, length));
            end = offset + length;
        }

        return segments.Sum(segment => segment.Length) == dataBytes ? segments : throw Invalid(name);
    }

    public static long ParseNumber(string name, string text) =>
        long.TryParse(text, NumberStyles.None, CultureInfo.InvariantCulture, out var number)
            ? number : throw Invalid(name);

    public static InvalidDataException Invalid(string name) => new($"archive: the sparse map of {name} is invalid");
}
