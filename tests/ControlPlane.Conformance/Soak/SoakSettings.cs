using System.Globalization;

namespace ControlPlane.Conformance.Soak;

/// <param name="Duration">No further cycle starts after this time.</param>
internal sealed record SoakSettings(TimeSpan Duration, int Seed, bool PlantsLeak, bool PlantsLostRow)
{
    private const string Leak = "leak", LostRow = "lost-row";

    public static SoakSettings FromEnvironment()
    {
        var minutes = Read("SOAK_MINUTES", "10");
        Assert.True(uint.TryParse(minutes, out var minuteCount), $"SOAK_MINUTES is \"{minutes}\"; try 120");
        var plants = Read("SOAK_PLANT", "").Split(',', StringSplitOptions.RemoveEmptyEntries);
        Assert.All(plants, plant => Assert.True(plant is Leak or LostRow, $"SOAK_PLANT takes {Leak} and {LostRow}"));
        var seed = int.Parse(Read("PROPERTY_SEED", "1"), CultureInfo.InvariantCulture);
        return new(TimeSpan.FromMinutes(minuteCount), seed, plants.Contains(Leak), plants.Contains(LostRow));
    }

    private static string Read(string name, string fallback) =>
        Environment.GetEnvironmentVariable(name) is { Length: > 0 } value ? value : fallback;
}
