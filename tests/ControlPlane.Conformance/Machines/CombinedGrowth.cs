using System.Text.Json.Nodes;

namespace ControlPlane.Conformance.Machines;

/// <summary>Creates an object whose lists, maps and strings are all about as large as the server accepts.</summary>
/// <param name="entry">An entry of <c>combined</c> in <c>growth.yaml</c>.</param>
/// <param name="known">The sizes that the server has accepted in other objects, by field. Zero for none.</param>
internal sealed class CombinedGrowth(TwoTeams teams, JsonObject entry, string name, Dictionary<string, int> known)
{
    // Only the size of the object or of the pod's spec limits a list that can have this many elements.
    private const int Unlimited = 1100;

    // Each step is at most twice the last one, and they include the usual limits.
    private static readonly int[] Steps = [3, 6, 12, 19, 32, 49, 63, 99, 199, 254, 498];

    private readonly Dictionary<Growth, int> _counts = [];
    private readonly JsonObject _seed = entry.Object("seed")!;
    private int _stringLength = 1;

    /// <summary>Returns a description of what was created.</summary>
    public async Task<string> CreateAsync()
    {
        // Some fields exclude each other, such as the sources of one volume.
        var all = Growth.Of(_seed, _ => false).FindAll(IsWanted);
        var growths = await RaiseAsync(all.FindAll(growth => known.GetValueOrDefault(IdOf(growth), 2) > 0), _ => 2);
        foreach (var excluded in all.Except(growths)) known.TryAdd(IdOf(excluded), 0);

        var limited = new List<Growth>();
        foreach (var growth in growths.Where(growth => !known.ContainsKey(IdOf(growth))))
        {
            var rejection = await teams.RejectionOfAsync(growth.Build(name, Unlimited), isDryRun: true);
            if (rejection is null) known[IdOf(growth)] = Unlimited;
            else limited.Add(growth);
        }

        var unlimited = growths.FindAll(growth => known.GetValueOrDefault(IdOf(growth)) == Unlimited);
        await RaiseAsync([.. growths.Except(unlimited).Except(limited)], growth => known[IdOf(growth)]);
        var rising = limited;
        foreach (var count in Steps) rising = await RaiseAsync(rising, _ => count);
        foreach (var growth in limited) known[IdOf(growth)] = _counts[growth];

        await FillPodSpecAsync(unlimited.FindAll(growth => growth.IsInPodSpec));
        await FillAndCreateAsync(unlimited.FindAll(growth => !growth.IsInPodSpec));
        return $"{growths.Count} of {all.Count} lists, (bytes, values) = {Build().Size}";
    }

    private static string IdOf(Growth growth) => growth.IsInPodSpec
        ? growth.Key
        : $"{growth.Seed.Text("kind")} {string.Join('.', growth.Path.Select(step => step.Name))}";

    private bool IsWanted(Growth growth)
    {
        var except = entry.Texts("except").Concat(Growth.Plan.Texts("blocking")).ToList();
        var podField = growth.Path.FirstOrDefault(step => step.Key.StartsWith("PodSpec.", StringComparison.Ordinal));
        // The first step's lists grow even if the number of steps does not.
        return !except.Contains(growth.Key)
            && !growth.Path.Any(step => step.Name != "steps" && except.Contains(step.Key))
            && (podField is null || !entry.Has("only") || entry.Texts("only").Contains(podField.Name));
    }

    // Gives as many lists as possible their new size, and returns those.
    private async Task<List<Growth>> RaiseAsync(List<Growth> growths, Func<Growth, int> countOf)
    {
        if (growths.Count == 0) return [];
        var before = growths.ToDictionary(growth => growth, _counts.GetValueOrDefault);
        foreach (var growth in growths) _counts[growth] = countOf(growth);
        if (await teams.RejectionOfAsync(Build(), isDryRun: true) is null) return growths;
        foreach (var (growth, count) in before) _counts[growth] = count;
        if (growths.Count == 1) return [];
        var half = growths.Count / 2;
        return [.. await RaiseAsync(growths[..half], countOf), .. await RaiseAsync(growths[half..], countOf)];
    }

    // Leaves room for what controllers and admission add, because a template whose pods are rejected costs little.
    private async Task FillPodSpecAsync(List<Growth> growths)
    {
        if (growths.Count == 0) return;
        var count = (16_000 - Build().Size.Values) / growths.Sum(growth => growth.ElementSize.Values);
        foreach (var growth in growths) _counts[growth] = Math.Max(2, count);
        Assert.Null(await teams.RejectionOfAsync(Build(), isDryRun: true));
    }

    // The lists get two thirds of the remaining bytes and the strings the rest, unless the values run out first.
    private async Task FillAndCreateAsync(List<Growth> growths)
    {
        var (bytes, values) = Build().Size;
        var sizes = growths.ConvertAll(growth => growth.ElementSize);
        var count = Math.Min(
            (Growth.BytesMax - bytes) * 2 / 3 / sizes.Sum(size => size.Bytes),
            (Growth.ValuesMax - values) / sizes.Sum(size => size.Values));
        var stringCount = _seed.ToJsonString().Split("$s\"").Length - 1;
        var length = (Growth.BytesMax - bytes - (count * sizes.Sum(size => size.Bytes))) / stringCount;

        // Annotations have 256 KiB for their entries and their string.
        _stringLength = Math.Min(length, 150_000);
        while (true)
        {
            foreach (var growth in growths)
            {
                var countMax = growth.Key == "ObjectMeta.annotations" ? 15_000 : growth.RejectedCount * 7 / 8;
                _counts[growth] = Math.Min(count, countMax ?? count);
            }

            if (await teams.RejectionOfAsync(Build(), isDryRun: false) is not { } rejection) return;
            Assert.True(count > Unlimited / 2, $"{name}: {rejection[..Math.Min(rejection.Length, 500)]}");
            count -= count / 4;
            _stringLength -= _stringLength / 4;
        }
    }

    private GrownObject Build()
    {
        var grown = new GrownObject(_seed, name) { StringLength = _stringLength };
        foreach (var (growth, count) in _counts.Where(entry => entry.Value > 0)) growth.AddTo(grown, count);
        return grown;
    }
}
