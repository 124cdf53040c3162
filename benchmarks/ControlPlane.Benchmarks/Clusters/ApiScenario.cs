using System.Text;
using System.Text.Json;
using ControlPlane.Benchmarks.Loads;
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

    private static async Task<ApiScenario> StartAsync(string program, string directory, int clients, bool usesToken)
    {
        var listen = $"127.0.0.1:{Scratch.FreePorts(1)[0]}";
        var server = BinaryProcess.Start(
            program, directory, null, ["server", "--name", "s1", "--data", "data", "--listen", listen]);
        await server.WaitForLineAsync("Ready:", TimeSpan.FromSeconds(60));
        var (url, pki) = ($"https://{listen}", $"{directory}/data/pki");
        var token = usesToken ? await CreateTokenAsync(url, pki) : null;
        return new(server, new(url, pki, clients, connectSecondsMax: 30, token), clients);
    }

    // Bound to a pod, so that each request checks two objects, as it does for a real workload.
    private static async Task<string> CreateTokenAsync(string url, string pki)
    {
        const string Core = "/api/v1/namespaces/default";
        const string Rbac = "/apis/rbac.authorization.k8s.io/v1/namespaces/default";
        using var admin = new ApiConnection(url, pki, connectSecondsMax: 30);
        foreach (var (path, fields) in new[]
        {
            ($"{Core}/serviceaccounts", """ "secrets":[] """),
            ($"{Core}/pods", """ "spec":{"serviceAccountName":"load","containers":[{"name":"c","image":"i"}]} """),
            ($"{Rbac}/roles", """
                "rules":[{"apiGroups":[""],"resources":["configmaps"],"verbs":["create","get","patch"]}]
                """),
            ($"{Rbac}/rolebindings", """
                "roleRef":{"kind":"Role","name":"load"},"subjects":[{"kind":"ServiceAccount","name":"load"}]
                """),
        })
        {
            await admin.CreateAsync(path, $$"""{"metadata":{"name":"load"}, {{fields}} }""", default);
        }

        using var response = await admin.SendAsync(HttpMethod.Post, $"{Core}/serviceaccounts/load/token",
            Json("""{"spec":{"expirationSeconds":86400,"boundObjectRef":{"kind":"Pod","name":"load"}}}"""), default);
        var issued = JsonElement.Parse(await response.EnsureSuccessStatusCode().Content.ReadAsStringAsync());
        return issued.GetProperty("status").GetProperty("token").GetString()!;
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
