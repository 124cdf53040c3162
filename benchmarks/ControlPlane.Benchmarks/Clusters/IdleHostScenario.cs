using System.Diagnostics;
using System.Globalization;
using ControlPlane.Harness;

namespace ControlPlane.Benchmarks.Clusters;

/// <summary>Prints the memory and the CPU time of an idle host's server, agent and ingress proxy.</summary>
/// <remarks>
/// <c>dotnet run -c Release --project benchmarks/ControlPlane.Benchmarks -- idle-host [--seconds 60]</c>
/// </remarks>
internal static class IdleHostScenario
{
    private const string Ingresses = "/apis/networking.k8s.io/v1/namespaces/default/ingresses";

    private const string Ingress = """
        {"metadata": {"name": "web"}, "spec": {"defaultBackend": {"service": {"name": "web", "port": {"number": 80}}}}}
        """;

    private const string IngressNode = """
        {"metadata": {"labels": {"controlplane.dev/ingress": "true"}, "annotations": {
          "controlplane.dev/ingress-http": "127.0.0.1:0", "controlplane.dev/ingress-https": "127.0.0.1:0"}}}
        """;

    private static readonly TimeSpan SettleTime = TimeSpan.FromSeconds(40);

    public static async Task<int> RunAsync(string[] words)
    {
        var arguments = new Arguments(words);
        var seconds = arguments.Number("seconds", 60);
        arguments.RejectOthers();
        using var scratch = new Scratch();
        var address = $"127.0.0.1:{Scratch.FreePorts(1)[0]}";
        await using var server = BinaryProcess.Start(
            scratch.DirectoryPath, "server", "--name", "host", "--data", "server", "--listen", address);
        await server.WaitForLineAsync("Ready: ");
        await using var agent = BinaryProcess.Start(scratch.DirectoryPath, "agent", "--name", "host",
            "--data", "agent", "--kubeconfig", "server/kubeconfig");
        await agent.WaitForLineAsync("Ready: ");
        using var connection = new ApiConnection($"https://{address}", scratch["server/pki"]);
        await connection.PatchAsync("/api/v1/nodes/host", IngressNode, CancellationToken.None);
        await connection.CreateAsync(Ingresses, Ingress, CancellationToken.None);
        using var proxy = await ProxyProcess.FindAsync(connection);
        (string Name, int Id)[] processes = [("server", server.Id), ("agent", agent.Id), ("proxy", proxy.Id)];
        await Task.Delay(SettleTime);
        var before = processes.ToDictionary(process => process.Id, process => CpuMillisecondsOf(process.Id));
        await Task.Delay(TimeSpan.FromSeconds(seconds));

        var cpu = before.ToDictionary(one => one.Key, one => (CpuMillisecondsOf(one.Key) - one.Value) / seconds);
        foreach (var (name, id) in processes) Print(name, [id], cpu[id]);
        Print("total", [.. cpu.Keys], cpu.Values.Sum());

        // A pod outlives its agent.
        agent.Terminate();
        await agent.WaitForExitAsync();
        proxy.Kill();
        return 0;
    }

    // The proportional set size counts a page that the processes share once.
    private static void Print(string name, int[] ids, double cpu) => Console.WriteLine(
        $"{name,-7} {MebibytesOf(ids, "Pss_Anon:"),4} MiB private, {MebibytesOf(ids, "Pss:"),4} MiB with mapped files, "
        + $"{cpu,4:0.0} ms of CPU a second");

    private static double CpuMillisecondsOf(int id)
    {
        using var process = Process.GetProcessById(id);
        return process.TotalProcessorTime.TotalMilliseconds;
    }

    private static long MebibytesOf(int[] ids, string label) => ids
        .SelectMany(id => File.ReadLines($"/proc/{id}/smaps_rollup"))
        .Select(line => line.Split(' ', StringSplitOptions.RemoveEmptyEntries))
        .Where(fields => fields[0] == label)
        .Sum(fields => long.Parse(fields[1], CultureInfo.InvariantCulture)) / 1024;
}
