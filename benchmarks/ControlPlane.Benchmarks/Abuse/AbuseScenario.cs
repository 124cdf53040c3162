using ControlPlane.Benchmarks.Clusters;
using ControlPlane.Harness;

namespace ControlPlane.Benchmarks.Abuse;

/// <summary>
/// Sends requests that are cheap for the client and expensive for the server to the real binary. Measures the server's
/// memory and another client's latency, and fails if either exceeds its limit.
/// </summary>
/// <remarks>
/// <c>dotnet run -c Release --project benchmarks/ControlPlane.Benchmarks -- abuse [--only unread]</c>
/// </remarks>
internal static class AbuseScenario
{
    // The limit on memory that is still held after a case.
    private const long GrowthBytesMax = 500_000_000;
    // The limit on peak growth, so that a server survives each case in a 2 GB container.
    private const long PeakBytesMax = 1_600_000_000;
    private const double WaitSecondsMax = 1;

    // The time after a case in which the server can release memory.
    private static readonly TimeSpan CoolDown = TimeSpan.FromSeconds(15);

    public static async Task<int> RunAsync(string[] words)
    {
        var arguments = new Arguments(words);
        var only = arguments.Word("only", "");
        var asked = arguments.Word("ask", "");
        var pki = arguments.Word("pki", "");
        arguments.RejectOthers();
        if (asked.Length > 0) return await Bystander.RunClientAsync(asked, pki);
        using var scratch = new Scratch();
        var port = Scratch.FreePorts(1)[0];
        var url = $"https://127.0.0.1:{port}";
        await using var server = BinaryProcess.Start(
            scratch.DirectoryPath, "dev", "--data", scratch["data"], "--listen",
            $"127.0.0.1:{port}", "--dashboard-listen", "127.0.0.1:0", "--kubeconfig", scratch["kubeconfig"]);
        await server.WaitForLineAsync("Ready: ");
        using var connection =
            new ApiConnection(url, scratch["data/pki"], connectionCountMax: 1000, connectSecondsMax: 60);
        var abuses = new Abuses(connection, scratch["kubeconfig"], scratch);
        var names = abuses.All.Select(abuse => abuse.Name).ToList();
        if (only.Length > 0 && !names.Contains(only))
        {
            throw new WrongWordException($"--only \"{only}\": give one of {string.Join(", ", names)}");
        }

        // Create forty 1 MB ConfigMaps for the list and watch cases.
        for (var i = 0; i < 40; i++) await abuses.PutLargeAsync(i);
        await Task.Delay(CoolDown);
        var before = server.ResidentBytes();
        Console.WriteLine($"the server holds {Mega(before)} MB, 40 of them in config maps");
        Console.WriteLine($"{"what",-58} {"responses",-22} {"peak MB",8} {"after MB",8} {"others wait s",13}");
        var hasPassed = true;
        await using var bystander = new Bystander(server, scratch.DirectoryPath, url, scratch["data/pki"]);
        foreach (var (name, what, run) in abuses.All)
        {
            if (only.Length > 0 && only != name) continue;
            await abuses.ConnectAsync();
            await bystander.CollectAsync();
            var responses = await run();
            if (server.HasExited)
            {
                throw new InvalidOperationException($"the server exited with {server.ExitCode}: {server.Output}");
            }

            var (slowest, peak) = await bystander.CollectAsync();
            await Task.Delay(CoolDown);
            var growth = server.ResidentBytes() - before;
            Console.WriteLine($"{$"{name}: {what}",-58} {responses,-22} {$"+{Mega(peak - before)}",8} "
                + $"{$"{Mega(growth)}",8} {slowest,13:0.00}");
            hasPassed &= growth < GrowthBytesMax && peak - before < PeakBytesMax && slowest < WaitSecondsMax;
        }

        Console.WriteLine(hasPassed ? "fine" : $"FAILED: a case may take {Mega(PeakBytesMax)} MB, keep "
            + $"{Mega(GrowthBytesMax)} MB, and make others wait {WaitSecondsMax} s");
        return hasPassed ? 0 : 1;
    }

    private static string Mega(long bytes) => $"{bytes / 1_000_000}";
}
