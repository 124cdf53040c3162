using System.Globalization;
using ControlPlane.Harness;

namespace ControlPlane.Benchmarks.Clusters;

/// <summary>Prints the memory of a host's server, agent and ingress proxy while they have nothing to do.</summary>
/// <remarks>
/// <c>dotnet run -c Release --project benchmarks/ControlPlane.Benchmarks -- idle-host [--seconds 40]</c>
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

    public static async Task<int> RunAsync(string[] words)
    {
        var arguments = new Arguments(words);
        var seconds = arguments.Number("seconds", 40);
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
        await Task.Delay(TimeSpan.FromSeconds(seconds));

        (string Name, int Id)[] processes = [("server", server.Id), ("agent", agent.Id), ("proxy", proxy.Id)];
        foreach (var (name, id) in processes) Print(name, [id]);
        Print("total", [.. processes.Select(process => process.Id)]);

        // A pod outlives its agent.
        agent.Terminate();
        await agent.WaitForExitAsync();
        proxy.Kill();
        return 0;
    }

    // The proportional set size counts a page that the processes share once.
    private static void Print(string name, int[] ids) => Console.WriteLine(
        $"{name,-7} {MebibytesOf(ids, "Pss_Anon:"),4} MiB private, {MebibytesOf(ids, "Pss:"),4} MiB with mapped files");

    private static long MebibytesOf(int[] ids, string label) => ids
        .SelectMany(id => File.ReadLines($"/proc/{id}/smaps_rollup"))
        .Select(line => line.Split(' ', StringSplitOptions.RemoveEmptyEntries))
        .Where(fields => fields[0] == label)
        .Sum(fields => long.Parse(fields[1], CultureInfo.InvariantCulture)) / 1024;
}
