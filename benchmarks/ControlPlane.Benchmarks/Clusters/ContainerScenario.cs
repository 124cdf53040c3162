using System.Diagnostics;
using System.Globalization;
using System.Text.Json.Nodes;
using System.Text.RegularExpressions;
using ControlPlane.Harness;
using ControlPlane.Harness.Images;

namespace ControlPlane.Benchmarks.Clusters;

/// <summary>Compares nginx pods with containers of the same image under containerd and runc.</summary>
/// <remarks>
/// <c>dotnet run -c Release --project benchmarks/ControlPlane.Benchmarks -- containers [--pods 100]</c>, as root, with
/// nginx, containerd, runc and wrk installed.
/// </remarks>
internal sealed class ContainerScenario(Scratch scratch, string image, int count, CancellationToken stop)
{
    private const string Pods = "/api/v1/namespaces/default/pods", Services = "/api/v1/namespaces/default/services";
    private const int SingleCount = 11, AtOnceCount = 8;

    public static async Task<int> RunAsync(string[] words)
    {
        var arguments = new Arguments(words);
        var pods = arguments.Number("pods", 100);
        arguments.RejectOthers();
        using var scratch = new Scratch();
        using var limit = new CancellationTokenSource(TimeSpan.FromMinutes(10));
        using var registry = new FakeRegistry();
        registry.Add("nginx:1", TestImage.Nginx("hello"));
        var (server, address) = await registry.ServeAsync();
        await using var serving = server;
        var scenario = new ContainerScenario(scratch, $"{address}/nginx:1", pods, limit.Token);
        await scenario.MeasureContainerdAsync();
        await scenario.MeasureOursAsync();
        return 0;
    }

    private async Task MeasureOursAsync()
    {
        await using var dev = BinaryProcess.Start(scratch.DirectoryPath, "dev", "--runtime", "images",
            "--data", "data", "--listen", "127.0.0.1:0", "--dashboard-listen", "127.0.0.1:0");
        var ready = await dev.WaitForLineAsync("Ready: ");
        using var api = new ApiConnection(ready.Split(' ')[1], scratch["data/pki"], connectSecondsMax: 30);
        Console.WriteLine("controlplane: from the API call until a watch shows the pod running, with its network");
        await MeasureAsync("controlplane-container", StartAsync);

        await api.CreateAsync(
            Services, """{"metadata":{"name":"web"},"spec":{"selector":{"n":"c0"},"ports":[{"port":80}]}}""", stop);
        using var pod = await api.GetAsync($"{Pods}/c0", stop);
        using var service = await api.GetAsync($"{Services}/web", stop);
        await LoadAsync("to a pod", $"{pod.RootElement.GetProperty("status").GetProperty("podIP")}");
        await LoadAsync("by its service", $"{service.RootElement.GetProperty("spec").GetProperty("clusterIP")}");

        async Task StartAsync(string name)
        {
            await api.CreateAsync(Pods, $$"""
                {"metadata":{"name":"{{name}}","labels":{"n":"{{name}}"} },
                "spec":{"containers":[{"name":"c","image":"{{image}}"}]} }
                """, stop);
            await api.WatchAsync(Pods, $"0&fieldSelector=metadata.name={name},status.phase=Running", stop)
                .FirstAsync(stop);
        }
    }

    private async Task MeasureContainerdAsync()
    {
        var ctr = $"ctr -a {scratch["socket"]} -n benchmark";
        await using var daemon = BinaryProcess.Start("containerd", scratch.DirectoryPath, null,
            ["--root", scratch["root"], "--state", scratch["state"], "--address", scratch["socket"]]);
        await daemon.WaitForLineAsync("successfully booted");
        try
        {
            Console.WriteLine("containerd: ctr run, in an empty network");
            await MeasureAsync(scratch["socket"] + "$", name => ShellAsync(
                (name == "c0" ? $"{ctr} image pull --plain-http {image} && " : "")
                + $"{ctr} run -d --log-uri file:///dev/null {image} {name}"));

            // Reuse the OCI bundle that containerd created.
            var bundle = scratch["state/io.containerd.runtime.v2.task/benchmark/c0"];
            var settings = JsonNode.Parse(await File.ReadAllTextAsync($"{bundle}/config.json", stop))!;
            settings["root"]!["path"] = $"{bundle}/rootfs";
            settings["linux"]!["cgroupsPath"] = "";
            await File.WriteAllTextAsync(scratch["config.json"], settings.ToJsonString(), stop);
            Console.WriteLine("runc: runc run, on files that are mounted, in an empty network");
            await OneByOneAsync(name => ShellAsync($"runc --root runc run -d {name} </dev/null >/dev/null 2>&1"));
        }
        finally
        {
            await ShellAsync("runc --root runc list -q | xargs -rn 1 runc --root runc delete -f;"
                + $"{ctr} task ls -q | xargs -r {ctr} task rm -f");
        }
    }

    /// <param name="shimPattern">A <c>pgrep -f</c> pattern that matches the containers' shim processes.</param>
    private async Task MeasureAsync(string shimPattern, Func<string, Task> start)
    {
        Console.WriteLine($"  the first, with its pull  {await MillisecondsAsync(() => start("c0")):0} ms");
        await OneByOneAsync(start);
        var rest = Enumerable.Range(0, count).Skip(SingleCount + 1).ToList();
        var all = await MillisecondsAsync(() => Parallel.ForEachAsync(rest,
            new ParallelOptions { MaxDegreeOfParallelism = AtOnceCount }, (number, _) => new(start($"c{number}"))));
        Console.WriteLine($"  {rest.Count} more, {AtOnceCount} at once        {all:0} ms");
        var sizes = await ShellAsync($"for p in $(pgrep -f '{shimPattern}'); do "
            + "[ $p = $$ ] || grep -s ^Pss: /proc/$p/smaps_rollup; done; true");
        var kibibytes = Regex.Matches(sizes, @"\d+").Select(kib => int.Parse(kib.Value, CultureInfo.InvariantCulture));
        Console.WriteLine($"  shim per container        {kibibytes.Order().ElementAt(count / 2)} KiB (median PSS)");
    }

    private static async Task OneByOneAsync(Func<string, Task> start)
    {
        var times = new List<double>();
        for (var i = 1; i <= SingleCount; i++) times.Add(await MillisecondsAsync(() => start($"c{i}")));
        Console.WriteLine($"  one, median of {SingleCount}         {times.Order().ElementAt(SingleCount / 2):0} ms");
    }

    private async Task LoadAsync(string way, string address)
    {
        // Let the background work of the last starts finish.
        await Task.Delay(TimeSpan.FromSeconds(3), stop);
        var report = await ShellAsync($"wrk -t 1 -c 16 -d 5s http://{address}/");
        Console.WriteLine($"  requests {way,-16} {Regex.Match(report, @"Requests/sec:\s*(\d+)").Groups[1]} a second");
    }

    private static async Task<double> MillisecondsAsync(Func<Task> work)
    {
        var clock = Stopwatch.StartNew();
        await work();
        return clock.Elapsed.TotalMilliseconds;
    }

    private async Task<string> ShellAsync(string script)
    {
        var result = await BinaryProcess.RunAsync("sh", scratch.DirectoryPath, null, ["-c", script]);
        return result.ExitCode == 0 ? result.Output : throw new InvalidOperationException($"{script}: {result}");
    }
}
