using System.Diagnostics;
using System.Net;
using ControlPlane.Harness;

namespace ControlPlane.Benchmarks.Clusters;

/// <summary>
/// Starts <c>controlplane dev</c> several times with fresh data. Prints the median time and CPU time of a start,
/// the CPU time of a command beside that of the kubectl on the PATH, and the idle memory. <c>--against BINARY</c>
/// measures another binary in turns.
/// </summary>
/// <remarks>
/// <c>dotnet run -c Release --project benchmarks/ControlPlane.Benchmarks -- start [--runs 5] [--idle-seconds 20]</c>
/// </remarks>
internal static class StartScenario
{
    public static async Task<int> RunAsync(string[] words)
    {
        var arguments = new Arguments(words);
        var runs = arguments.Number("runs", 5);
        var idle = TimeSpan.FromSeconds(arguments.Number("idle-seconds", 20));
        var against = arguments.Word("against", "");
        arguments.RejectOthers();
        string[] binaries = against == "" ? [BinaryProcess.BinaryPath] : [BinaryProcess.BinaryPath, against];
        var samples = new List<(string Row, int Binary, double Value)>();
        for (var run = 0; run < runs; run++)
        {
            foreach (var (index, binary) in binaries.Select(Path.GetFullPath).Index())
            {
                using var scratch = new Scratch();
                await StartAsync(binary, scratch, "first start", TimeSpan.Zero, Record);
                await StartAsync(binary, scratch, "restart", run == 0 ? idle : TimeSpan.Zero, Record);

                void Record(string row, double value) => samples.Add((row, index, value));
            }
        }

        foreach (var row in samples.GroupBy(sample => sample.Row))
        {
            var medians = row.GroupBy(sample => sample.Binary, sample => sample.Value).Select(Median).ToList();
            var comparison = medians is [var own, var other]
                ? $"  against {other,8:0.000}  ratio {own / other:0.00}" : "";
            Console.WriteLine($"{row.Key,-36}{medians[0],8:0.000}{comparison}");
        }

        return 0;
    }

    private static async Task StartAsync(
        string binary, Scratch scratch, string name, TimeSpan idle, Action<string, double> record)
    {
        var port = Scratch.FreePorts(1)[0];
        using var limit = new CancellationTokenSource(TimeSpan.FromMinutes(1));
        var clock = Stopwatch.StartNew();
        await using var server = BinaryProcess.Start(binary, scratch.DirectoryPath, null,
            ["dev", "--data", "data", "--listen", $"127.0.0.1:{port}", "--dashboard-listen", "127.0.0.1:0"]);
        ApiConnection? connection = null;
        while (true)
        {
            try
            {
                if (File.Exists(scratch["data/pki/admin.crt"]))
                {
                    connection ??= new ApiConnection($"https://127.0.0.1:{port}", scratch["data/pki"]);
                }

                if (connection is not null
                    && await connection.GetStatusAsync("/api/v1/namespaces", limit.Token) == HttpStatusCode.OK)
                {
                    break;
                }
            }
            catch (Exception exception) when (exception is HttpRequestException
                or IOException or System.Security.Cryptography.CryptographicException)
            {
                if (server.HasExited) throw new InvalidOperationException($"dev exited: {server.Output}");
            }

            await Task.Delay(5, limit.Token);
        }

        record($"{name}, s to the first GET", clock.Elapsed.TotalSeconds);
        connection.Dispose();
        await server.WaitForLineAsync("Ready");
        record($"{name}, CPU s until ready", server.ProcessorTime().TotalSeconds);
        record("controlplane get namespaces, CPU s", await CommandCpuSecondsAsync(binary, scratch));
        record("kubectl get namespaces, CPU s", await CommandCpuSecondsAsync("kubectl", scratch));
        if (idle == TimeSpan.Zero) return;
        await Task.Delay(idle, CancellationToken.None);
        record("idle, resident MiB", server.ResidentBytes() / 1048576.0);
    }

    // The first run fills kubectl's discovery cache, which its users have. .NET cannot read the CPU time of a process
    // that has exited, so the shell reports it.
    private static async Task<double> CommandCpuSecondsAsync(string client, Scratch scratch)
    {
        const string Script = """
            get() { HOME=$PWD "$0" get namespaces --kubeconfig data/kubeconfig 2>&1; }
            LC_ALL=C TIMEFORMAT='%U %S'
            get && time get
            """;
        var timed = await BinaryProcess.RunAsync("bash", scratch.DirectoryPath, null, ["-c", Script, client]);
        return timed.ExitCode == 0 ? timed.Error.Split(' ').Sum(double.Parse)
            : throw new InvalidOperationException($"{client} get namespaces failed: {timed}");
    }

    private static double Median(IEnumerable<double> values) => values.Order().ElementAt(values.Count() / 2);
}
