using System.Diagnostics;
using System.Text.Json;
using ControlPlane.Benchmarks.Clusters;
using ControlPlane.Harness;
using ControlPlane.Harness.Images;

namespace ControlPlane.Benchmarks.Workloads;

/// <summary>One server and one agent, which runs shell scripts as containers. Needs root.</summary>
internal sealed class JobCluster(Scratch scratch, ServerGroup group, ApiConnection api, string image)
{
    private const string Jobs = "/apis/batch/v1/namespaces/default/jobs";

    public static readonly TimeSpan Timeout = TimeSpan.FromMinutes(5);

    /// <summary>Containers see its directory <c>shared</c> under the same path.</summary>
    public Scratch Scratch => scratch;

    public ServerGroup Group => group;

    public ApiConnection Api => api;

    public static async Task<int> RunAsync(Func<JobCluster, Task> measure)
    {
        using var scratch = new Scratch();
        using var registry = new FakeRegistry();
        registry.Add("tools:1", TestImage.Of([], [TestImage.Binaries("sh", "cat")], TestImage.Gzip));
        var (server, address) = await registry.ServeAsync();
        await using var serving = server;
        await using var group = await ServerGroup.StartAsync(
            scratch, 1, null, "--dashboard-listen", "127.0.0.1:0", "--node-monitor-grace-period", "40s");
        using var api = new ApiConnection(group.Url(0), scratch["seed/pki"], connectSecondsMax: 30);
        group.StartAgent(0, "--runtime", "images", "--node-ip", "127.0.0.1");
        Directory.CreateDirectory(scratch["shared"]);
        var cluster = new JobCluster(scratch, group, api, $"{address}/tools:1");
        await cluster.RunJobAsync("pull", 1, "true");
        await measure(cluster);
        return 0;
    }

    /// <summary>Returns the elapsed time, and the CPU time of all other processes in this PID namespace.</summary>
    public static async Task<(double Seconds, double CpuSeconds)> MeasureAsync(Func<Task> work)
    {
        var before = CpuSeconds();
        var clock = Stopwatch.StartNew();
        await work();
        return (clock.Elapsed.TotalSeconds, CpuSeconds() - before);
    }

    /// <summary>Runs an Indexed Job, eight pods at a time. They belong to an app of the same name.</summary>
    public async Task RunJobAsync(string name, int count, string script)
    {
        using var timeout = new CancellationTokenSource(Timeout);
        await api.CreateAsync(Jobs, $$"""
            {"metadata":{"name":"{{name}}"},"spec":{"completionMode":"Indexed","completions":{{count}},"parallelism":8,
            "backoffLimit":0,"template":{"metadata":{"labels":{"controlplane.dev/app":"{{name}}"} },
            "spec":{"restartPolicy":"Never","volumes":[{"name":"v","hostPath":{"path":"{{scratch["shared"]}}"} }],
            "containers":[{"name":"c","image":"{{image}}","command":["sh","-c","{{JsonEncodedText.Encode(script)}}"],
            "volumeMounts":[{"name":"v","mountPath":"{{scratch["shared"]}}"}]}]} } } }
            """, timeout.Token);
        await foreach (var change in api.WatchAsync(Jobs, $"0&fieldSelector=metadata.name={name}", timeout.Token))
        {
            var status = change.GetProperty("object").GetProperty("status");
            if (status.TryGetProperty("completionTime", out _)) return;
            if (status.TryGetProperty("failed", out var failed) && failed.GetInt32() > 0) break;
        }

        throw new InvalidOperationException($"job/{name} did not complete: {group.Agent!.Output}");
    }

    /// <summary>Runs a script on the host, in which <c>$CP</c> is the binary, and returns its output.</summary>
    public async Task<string> ShellAsync(string script)
    {
        var environment = new Dictionary<string, string>
        {
            ["CP"] = BinaryProcess.BinaryPath,
            ["KUBECONFIG"] = group.KubeConfig(0),
        };
        var result = await BinaryProcess.RunAsync("sh", scratch.DirectoryPath, environment, ["-ec", script]);
        return result.ExitCode == 0 ? result.Output.Trim() : throw new InvalidOperationException($"{script}: {result}");
    }

    // A process that has exited counts in the one that reaped it.
    private static double CpuSeconds()
    {
        const double TicksPerSecond = 100;
        var ticks = 0L;
        foreach (var directory in Directory.GetDirectories("/proc"))
        {
            if (!int.TryParse(Path.GetFileName(directory), out var pid)) continue;
            try
            {
                // utime, stime, cutime and cstime.
                var times = File.ReadAllText($"{directory}/stat").Split(") ")[^1].Split(' ')[11..15];
                ticks += times.Skip(pid == Environment.ProcessId ? 2 : 0).Sum(long.Parse);
            }
            catch (IOException)
            {
                // It has just exited.
            }
        }

        return ticks / TicksPerSecond;
    }
}
