using System.Globalization;
using ControlPlane.Harness;

namespace ControlPlane.Conformance.Machines;

/// <summary>The numbers of elements on both sides of a list's limit. Large ones differ by up to an eighth.</summary>
/// <param name="Rejected">Null if the list can fill the object.</param>
internal sealed record Limit(int Accepted, int? Rejected);

/// <summary>
/// The limits in <c>limits.txt</c>. A search for one takes many large requests, and checking it takes two. With
/// <c>UPDATE_GOLDEN=1</c>, none is known, and those that are found replace the file's.
/// </summary>
internal static class RecordedLimits
{
    private const string FilePath = "tests/ControlPlane.Conformance/Machines/limits.txt";

    private static readonly bool IsUpdating = Environment.GetEnvironmentVariable("UPDATE_GOLDEN") == "1";

    public static Limit? Find(Growth growth) => IsUpdating ? null : Read().GetValueOrDefault($"{growth}");

    public static void Update(Growth growth, Limit limit)
    {
        if (!IsUpdating) return;
        var limits = Read();
        limits[$"{growth}"] = limit;
        var lines = limits.Select(entry => $"{entry.Key}\t{entry.Value.Accepted}\t{entry.Value.Rejected}".TrimEnd());
        File.WriteAllLines(Path.Combine(Repository.Root, FilePath), lines);
    }

    private static SortedDictionary<string, Limit> Read()
    {
        var limits = new SortedDictionary<string, Limit>(StringComparer.Ordinal);
        foreach (var line in Repository.Read(FilePath).Split('\n', StringSplitOptions.RemoveEmptyEntries))
        {
            var fields = line.Split('\t');
            var counts = Array.ConvertAll(fields[1..], field => int.Parse(field, CultureInfo.InvariantCulture));
            limits[fields[0]] = new Limit(counts[0], counts is [_, var rejected] ? rejected : null);
        }

        return limits;
    }
}
