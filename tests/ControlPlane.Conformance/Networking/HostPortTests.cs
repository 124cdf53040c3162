using ControlPlane.Conformance.CommandLine;
using ControlPlane.Harness;

namespace ControlPlane.Conformance.Networking;

/// <summary>Every cluster allocates the same host ports first, so the tests that use them share a collection.</summary>
[Collection(nameof(HostPortTests))]
public sealed class HostPortTests
{
    // The page's Marathon app listens on an allocated port.
    [SlowFact]
    public Task Imported_files_run_as_the_page_shows() =>
        ManualTests.RunAsync("docs/guides/migrating.md", Kubectl.Newest);

    [SlowFact]
    public async Task Two_replicas_of_a_host_process_share_a_node_and_their_Service_finds_both_ports()
    {
        Assert.SkipUnless(File.Exists("/usr/bin/python3"), "python3 is not installed");
        using var scratch = new Scratch();
        await using var dev = BinaryProcess.Start(scratch.DirectoryPath, "dev", "--data", "data", "--listen",
            "127.0.0.1:0", "--dashboard-listen", "127.0.0.1:0", "--apply",
            Path.Combine(AppContext.BaseDirectory, "examples", "host-ports.yaml"));
        await dev.WaitForLineAsync("Ready: ");
        using var cluster = new JsonCluster(scratch["data/kubeconfig"]);
        var endpoints = await cluster.UntilAsync("/api/v1/namespaces/default/endpoints/files",
            found => found.Items("subsets").Sum(subset => subset.Count("addresses")) == 2);
        var ports = endpoints.Items("subsets").Select(subset => subset.Items("ports").Single().Number("port")).Order();
        Assert.Equal([19000, 19001], ports);
        using var http = new HttpClient();
        foreach (var port in ports) Assert.Contains("<html", await http.GetStringAsync($"http://127.0.0.1:{port}"));
        dev.Interrupt();
        Assert.Equal(0, await dev.WaitForExitAsync());
    }
}
