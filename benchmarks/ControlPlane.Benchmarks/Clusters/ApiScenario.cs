using ControlPlane.Harness;

namespace ControlPlane.Benchmarks.Clusters;

/// <summary>
/// Creates, reads and patches ConfigMaps on one server, and prints the throughput and server CPU time per operation.
/// Given a second binary, alternates between the two for comparison. With <c>--token</c>, this binary is driven
/// with a ServiceAccount token under RBAC, and the other still by its administrator.
/// </summary>
/// <remarks>
/// <c>dotnet run -c Release --project benchmarks/ControlPlane.Benchmarks -- api [--against PATH] [--clients 64]
/// [--seconds 1] [--turns 20] [--token]</c>
/// </remarks>
internal sealed class ApiScenario(BinaryProcess server, ApiConnection api, int clients) : IAsyncDisposable
{
    // JIT warm-up rounds, which are not counted.
    private const int WarmUpRounds = 6;

    private static readonly string[] Operations = ["create", "get", "patch"];

    private readonly ConfigMapLoad _load = new(api, clients, server.ProcessorTime);

    public static async Task<int> RunAsync(string[] words)
    {
        var arguments = new Arguments(words);
        var clients = arguments.Number("clients", 64);
        var span = TimeSpan.FromSeconds(arguments.Number("seconds", 1));
        var against = arguments.Word("against", "");
        var turns = arguments.Number("turns", 20);
        var usesToken = arguments.Has("token");
        arguments.RejectOthers();
        using var scratch = new Scratch();
        await using var own = await StartAsync(BinaryProcess.BinaryPath, scratch["own"], clients, usesToken);
        await using var other =
            against.Length > 0 ? await StartAsync(against, scratch["other"], clients, false) : null;
        ApiScenario[] programs = other is null ? [own] : [own, other];
        var loads = new List<(string Row, double PerSecond, double Cpu)>();
        for (var turn = 0; turn < WarmUpRounds + turns; turn++)
        {
            foreach (var (work, program) in Operations.SelectMany(work => programs.Select(program => (work, program))))
            {
                var (perSecond, cpu) = await program._load.RunAsync(work, turn, span);
                if (turn < WarmUpRounds) continue;
                loads.Add(($"{work,-7}{(program == own ? "this" : "against")}", perSecond, cpu));
            }

            // The speed of a shared host drifts, so alternate in short rounds and swap the order each time.
            Array.Reverse(programs);
        }

        Console.WriteLine("work   program       /s   CPU µs: median (quartiles)");
        foreach (var row in loads.GroupBy(load => load.Row))
        {
            var cpu = row.Select(load => load.Cpu).Order().ToList();
            Console.WriteLine($"{row.Key,-14} {row.Select(load => load.PerSecond).Order().ElementAt(cpu.Count / 2),8:0}"
                + $" {cpu[cpu.Count / 2],8:0} ({cpu[cpu.Count / 4]:0} to {cpu[cpu.Count * 3 / 4]:0})");
        }

        return 0;
    }

    public ValueTask DisposeAsync()
    {
        api.Dispose();
        return server.DisposeAsync();
    }

    private static async Task<ApiScenario> StartAsync(string program, string directory, int clients, bool usesToken)
    {
        var listen = $"127.0.0.1:{Scratch.FreePorts(1)[0]}";
        var server = BinaryProcess.Start(
            program, directory, null, ["server", "--name", "s1", "--data", "data", "--listen", listen]);
        await server.WaitForLineAsync("Ready:");
        var url = $"https://{listen}";
        var pki = $"{directory}/data/pki";
        var token = usesToken ? await LoadAccount.CreateTokenAsync(url, pki) : null;
        return new(server, new ApiConnection(url, pki, clients, connectSecondsMax: 30, token), clients);
    }
}
