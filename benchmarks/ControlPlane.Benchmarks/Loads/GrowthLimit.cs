using ControlPlane.Agent.Linux;
using ControlPlane.Harness;

namespace ControlPlane.Benchmarks.Loads;

/// <summary>Moves a process into a memory cgroup, which charges it only for what it allocates afterward.</summary>
/// <remarks>Needs root. Disposal kills the process, because a cgroup must be empty to be deleted.</remarks>
internal sealed class GrowthLimit : IAsyncDisposable
{
    private static readonly bool IsV2 = ControlGroup.V1Hierarchies.Count == 0;

    private readonly string _cgroup =
        $"{ControlGroup.HostRoot}/{(IsV2 ? "" : "memory/")}controlplane-benchmark-{Guid.NewGuid():n}";

    private readonly BinaryProcess _process;

    public GrowthLimit(BinaryProcess process, int mebibytes)
    {
        _process = process;
        Directory.CreateDirectory(_cgroup);
        File.WriteAllText($"{_cgroup}/{(IsV2 ? "memory.max" : "memory.limit_in_bytes")}", $"{mebibytes}M");
        File.WriteAllText($"{_cgroup}/cgroup.procs", $"{process.Id}");
        Console.WriteLine($"The server has {process.ResidentBytes() >> 20} MiB, and may add {mebibytes} MiB.");
    }

    public async ValueTask DisposeAsync()
    {
        if (!_process.HasExited) _process.KillHard();
        await _process.WaitForExitAsync();
        Directory.Delete(_cgroup);
    }
}
