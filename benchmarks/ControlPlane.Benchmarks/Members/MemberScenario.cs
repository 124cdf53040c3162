using ControlPlane.Harness;

namespace ControlPlane.Benchmarks.Members;

/// <summary>Runs one in-process load on one cluster, to examine a single row of the table.</summary>
/// <remarks>
/// <c>dotnet run -c Release --project benchmarks/ControlPlane.Benchmarks -- in-process [replica] [put|get] [--members
/// 3] [--clients 64] [--seconds 10] [--runs 3]</c>
/// </remarks>
internal static class MemberScenario
{
    public static async Task<int> RunAsync(string[] words)
    {
        var arguments = new Arguments(words);
        var kind = arguments.OneOf("replica", "dotnext", "dotnext-durable");
        var work = arguments.OneOf("put", "get", "watch");
        var members = arguments.Number("members", 3);
        var clients = arguments.Number("clients", 64);
        var warmUp = arguments.Number("warm-up", 3);
        var seconds = arguments.Number("seconds", 10);
        var runs = arguments.Number("runs", 3);
        arguments.RejectOthers();
        using var scratch = new Scratch();
        await using var group = await MemberGroup.StartAsync(kind, members, scratch);
        // Warm up the JIT.
        if (work == "get") await group.LoadAsync("put", clients, 1);
        await group.LoadAsync(work, clients, warmUp);
        for (var run = 0; run < runs; run++)
        {
            var (load, cpu, resident) = await group.LoadAsync(work, clients, seconds);
            Console.WriteLine($"{load.PerSecond,10:0} /s   p50 {load.P50Milliseconds:0.00} ms   "
                + $"p99 {load.P99Milliseconds:0.00} ms   {cpu:0.0} us CPU   {load.AllocatedBytes / load.Count} "
                + $"bytes allocated   {load.Collections / load.Seconds:0} collections/s   {resident:0} MiB");
        }

        return 0;
    }
}
