using ControlPlane.Harness;
using ControlPlane.Harness.Images;

namespace ControlPlane.Benchmarks.Workloads;

/// <summary>Searches and prints the logs of a Job, beside grep and a download of the same bytes from nginx.</summary>
/// <remarks>As root, inside <c>.ci/sandbox</c>, with nginx and curl installed.</remarks>
internal sealed class LogScenario(JobCluster cluster, int turnCount)
{
    private const int PodCount = 6;

    private readonly int _port = Scratch.FreePorts(1)[0];

    public static Task<int> RunAsync(string[] words)
    {
        var arguments = new Arguments(words);
        var lines = arguments.Number("lines", 500_000);
        var turns = Math.Max(1, arguments.Number("turns", 3));
        arguments.RejectOthers();
        return JobCluster.RunAsync(cluster => new LogScenario(cluster, turns).RunAsync(lines));
    }

    private static string Line(int number) => ($"2026-01-02T15:04:05Z INFO request id={number * 7919L:x10} GET "
        + $"/orders/{number} {(number == 7 ? "Deadlock detected" : "status=200 duration=12ms")} ").PadRight(105, '.');

    private async Task RunAsync(int lineCount)
    {
        var root = cluster.Scratch.DirectoryPath;
        await File.WriteAllTextAsync($"{root}/nginx.conf", $$"""
            daemon off; master_process off; pid {{root}}/nginx.pid; error_log stderr; events {}
            http { access_log off; server { listen 127.0.0.1:{{_port}} ssl; root {{root}};
            ssl_certificate seed/pki/server.crt; ssl_certificate_key seed/pki/server.key; } }
            """);
        await using var nginx = BinaryProcess.Start(
            TestImage.FindBinary("nginx") ?? "nginx", root, null, ["-c", $"{root}/nginx.conf"]);
        Console.WriteLine("| Logs | Work | Time | CPU | The peer's CPU | Ratio | Peak memory: server, agent |");
        Console.WriteLine("|---|---|--:|--:|--:|--:|--:|");
        await MeasureAsync(lineCount / 10);
        await MeasureAsync(lineCount);
    }

    private async Task MeasureAsync(int lineCount)
    {
        var job = $"talk-{lineCount}";
        var file = $"shared/{job}";
        await File.WriteAllLinesAsync(cluster.Scratch[file], Enumerable.Range(0, lineCount).Select(Line));
        await cluster.RunJobAsync(job, PodCount, $"cat {cluster.Scratch[file]}");

        // The agent copies the logs for shippers, and the kernel writes them back.
        await cluster.ShellAsync("sync");
        await Eventually.BecomesAsync(
            () => JobCluster.MeasureAsync(() => Task.Delay(1000)), used => used.CpuSeconds < 0.1);

        var megabytes = PodCount * new FileInfo(cluster.Scratch[file]).Length / 1e6;
        var grep = $"LC_ALL=C grep -iF deadlock {ForEachPod(file)}";
        var curl = $"curl -sS --noproxy '*' --cacert seed/pki/ca.crt {ForEachPod($"https://127.0.0.1:{_port}/{file}")}";
        await CompareAsync("--grep deadlock", PodCount, grep, PodCount);
        await CompareAsync("--grep deadlock --tail 100", PodCount, grep, PodCount);

        // Each pod's exit is one more line.
        await CompareAsync("--all", PodCount * (lineCount + 1), curl, PodCount * lineCount);

        static string ForEachPod(string argument) => string.Join(' ', Enumerable.Repeat(argument, PodCount));

        async Task CompareAsync(string flags, int ourLines, string peer, int peerLines)
        {
            var ours = await MedianAsync($"$CP logs job/{job} {flags}", ourLines);
            var theirs = await MedianAsync(peer, peerLines);
            var group = cluster.Group;
            Console.WriteLine($"| {megabytes:0} MB | `{flags}` | {ours.Seconds:0.00} s | {ours.CpuSeconds:0.00} s "
                + $"| {theirs.CpuSeconds:0.00} s | {ours.CpuSeconds / theirs.CpuSeconds:0.0} "
                + $"| {group.Server(0).ResidentBytesMax() >> 20} MiB, {group.Agent!.ResidentBytesMax() >> 20} MiB |");
        }
    }

    private async Task<(double Seconds, double CpuSeconds)> MedianAsync(string command, int lineCount)
    {
        var turns = new List<(double Seconds, double CpuSeconds)>();
        var script = $"count=$({command} | wc -l); echo $count; test $count = {lineCount}";
        while (turns.Count < turnCount) turns.Add(await JobCluster.MeasureAsync(() => cluster.ShellAsync(script)));
        return turns.OrderBy(turn => turn.CpuSeconds).ElementAt(turnCount / 2);
    }
}
