using System.Text;
using ControlPlane.Benchmarks.Loads;
using ControlPlane.Harness;

namespace ControlPlane.Benchmarks.Clusters;

/// <summary>
/// Creates, reads and patches ConfigMaps on one server, and prints the throughput and server CPU time per operation.
/// Given a second binary, alternates between the two for comparison.
/// </summary>
/// <remarks>
/// <c>dotnet run -c Release --project benchmarks/ControlPlane.Benchmarks -- api [--against PATH] [--clients 64]
/// [--seconds 1] [--turns 20]</c>
/// </remarks>
internal sealed class ApiScenario(BinaryProcess server, ApiConnection api, int clients) : IAsyncDisposable
{
    private const string Path = "/api/v1/namespaces/default/configmaps";

    // JIT warm-up rounds, which are not counted.
    private const int WarmUpRounds = 6;

    private static readonly string[] Operations = ["create", "get", "patch"];

    private readonly long[] _created = new long[clients];

    public static async Task<int> RunAsync(string[] words)
    {
        var arguments = new Arguments(words);
        var (clients, span) = (arguments.Number("clients", 64), TimeSpan.FromSeconds(arguments.Number("seconds", 1)));
        var (against, turns) = (arguments.Word("against", ""), arguments.Number("turns", 20));
        arguments.RejectOthers();
        using var scratch = new Scratch();
        await using var own = await StartAsync(BinaryProcess.BinaryPath, scratch["own"], clients);
        await using var other = against.Length > 0 ? await StartAsync(against, scratch["other"], clients) : null;
        ApiScenario[] programs = other is null ? [own] : [own, other];
        var loads = new List<(string Row, double PerSecond, double Cpu)>();
        for (var turn = 0; turn < WarmUpRounds + turns; turn++)
        {
            foreach (var (work, program) in Operations.SelectMany(work => programs.Select(program => (work, program))))
            {
                var (perSecond, cpu) = await program.LoadAsync(work, turn, span);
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

    private static async Task<ApiScenario> StartAsync(string program, string directory, int clients)
    {
        var listen = $"127.0.0.1:{Scratch.FreePorts(1)[0]}";
        var server = BinaryProcess.Start(
            program, directory, null, ["server", "--name", "s1", "--data", "data", "--listen", listen]);
        await server.WaitForLineAsync("Ready:", TimeSpan.FromSeconds(60));
        return new(server, new($"https://{listen}", $"{directory}/data/pki", clients, connectSecondsMax: 30), clients);
    }

    private async Task<(double PerSecond, double CpuMicroseconds)> LoadAsync(string work, int turn, TimeSpan span)
    {
        var before = server.ProcessorTime();
        var load = await Load.RunAsync(clients, span, async (client, number) =>
        {
            using var response = await SendAsync(work, $"{turn}", client, number);
            await response.EnsureSuccessStatusCode().Content.CopyToAsync(Stream.Null);
        });
        return (load.PerSecond, (server.ProcessorTime() - before).TotalMicroseconds / load.Count);
    }

    private Task<HttpResponseMessage> SendAsync(string work, string round, int client, long number)
    {
        if (work == "create")
        {
            _created[client] = number + 1;
            return api.SendAsync(HttpMethod.Post, Path, Json(Manifest(round, client, number)), default);
        }

        var path = $"{Path}/{Name(round, client, number % _created[client])}";
        return work == "get" ? api.SendAsync(HttpMethod.Get, path, null, default)
            : api.SendAsync(HttpMethod.Patch, path, new StringContent(
                $$"""{"data":{"number":"new {{number}}"} }""", Encoding.UTF8, "application/merge-patch+json"), default);
    }

    private static StringContent Json(string text) => new(text, Encoding.UTF8, "application/json");

    private static string Name(string round, int client, long number) => $"m-{round}-{client}-{number}";

    private static string Manifest(string round, int client, long number) => $$"""
        {"apiVersion":"v1","kind":"ConfigMap","metadata":{"name":"{{Name(round, client, number)}}",
        "labels":{"client":"{{client}}"} },"data":{"number":"{{number}}","text":"a value of some forty characters"} }
        """;
}
