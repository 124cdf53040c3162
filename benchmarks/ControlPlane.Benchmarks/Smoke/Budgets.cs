using System.Text.Json;

namespace ControlPlane.Benchmarks.Smoke;

/// <summary>The allocation budget per operation of each benchmark, from <c>budgets.json</c>.</summary>
/// <remarks>
/// Budgets are measured with the smoke run and rounded up slightly. Lower a budget when you reduce its allocations.
/// </remarks>
internal sealed class Budgets
{
    private readonly Dictionary<string, double> _bytes;

    private Budgets(Dictionary<string, double> bytes) => _bytes = bytes;

    public IEnumerable<string> Names => _bytes.Keys;

    public static Budgets Load(string path) =>
        new(JsonSerializer.Deserialize<Dictionary<string, double>>(File.ReadAllText(path))!);

    /// <summary>
    /// Returns an error if <paramref name="allocatedBytes"/> exceeds the budget or there is no budget. Otherwise
    /// returns null.
    /// </summary>
    public string? Check(string name, double allocatedBytes)
    {
        if (!_bytes.TryGetValue(name, out var budget))
        {
            return $"no budget in budgets.json; it takes {allocatedBytes:0.#} bytes an operation";
        }

        return allocatedBytes > budget ? $"{allocatedBytes:0.#} bytes an operation, the budget is {budget:0.#}" : null;
    }

    /// <summary>Returns true if the budget could be lowered by more than a quarter.</summary>
    public bool IsGenerous(string name, double allocatedBytes) =>
        _bytes.TryGetValue(name, out var budget) && budget > 64 && allocatedBytes < budget * 0.75;
}
