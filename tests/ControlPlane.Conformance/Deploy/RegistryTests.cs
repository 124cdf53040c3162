using ControlPlane.Harness;
using ControlPlane.Harness.Images;

namespace ControlPlane.Conformance.Deploy;

[Trait("Suite", "Long")]
[Trait("Part", "registry")]
public sealed class RegistryTests : IDisposable
{
    private readonly Scratch _scratch = new();

    public void Dispose() => _scratch.Dispose();

    [SlowFact]
    public async Task A_push_needs_a_majority_and_a_server_replaces_missing_and_corrupt_blobs()
    {
        Assert.SkipWhen(TestImage.FindBinary("skopeo") is null, "skopeo is not installed");
        BusyBoxImage.Build().Save(_scratch["base.tar"], "web:1");
        await using var group = await Operator.LaunchAsync(_scratch, 3);
        string[] members = ["--initial-cluster", group.List("s1", "s2", "s3")];
        await Task.WhenAll(group.StartAsync("s1", members), group.StartAsync("s3", members),
            group.StartAsync("s2", [.. members, "--registry-quota", "100Ki"]));
        await group.StopAsync("s3");
        Assert.Contains("raise --registry-quota", await group.RejectedAsync("s2", "image", "push", "base.tar"));

        // The second attempt finds the blobs of the first on s1.
        for (var attempt = 0; attempt < 2; attempt++)
        {
            Assert.Contains("only 1 of 3 servers", await group.RejectedAsync("s1", "image", "push", "base.tar"));
        }

        await group.StopAsync("s2");
        await group.StartAsync("s2", members);
        await group.OkAsync("s1", "image", "push", "base.tar");
        await group.StopAsync("s1");
        await group.StartAsync("s3", members);
        var pki = Directory.CreateDirectory(_scratch["certs"]).FullName;
        foreach (var name in (string[])["ca.crt", "admin.crt", "admin.key"])
        {
            File.Copy($"{group.Data("s3")}/pki/{name}", $"{pki}/{name.Replace("admin.crt", "admin.cert")}");
        }

        string[] pull = ["copy", "--src-cert-dir", pki, $"docker://{group.ApiAddress("s3")}/default/web:1", "dir:out"];
        await RunAsync(0, "skopeo", pull);
        var layer = new DirectoryInfo($"{group.Data("s3")}/registry")
            .GetFiles("*", SearchOption.AllDirectories).MaxBy(file => file.Length)!;
        File.WriteAllBytes(layer.FullName, new byte[layer.Length]);
        await RunAsync(1, "skopeo", pull);
        await RunAsync(0, "skopeo", pull);
    }

    [SlowFact]
    public async Task An_app_is_deployed_through_the_reference_registry()
    {
        Assert.SkipUnless(Environment.IsPrivilegedProcess, "only root can run images");
        var address = $"127.0.0.1:{Scratch.FreePorts(1)[0]}";
        File.WriteAllText(_scratch["registry.yaml"],
            $"version: 0.1\nstorage: {{filesystem: {{rootdirectory: blobs}}}}\nhttp: {{addr: '{address}'}}");
        await using var registry =
            BinaryProcess.Start("docker-registry", _scratch.DirectoryPath, null, ["serve", "registry.yaml"]);
        await registry.WaitForLineAsync("listening on");
        await using var dev = BinaryProcess.Start(
            _scratch.DirectoryPath, "dev", "--listen", "127.0.0.1:0", "--dashboard-listen", "127.0.0.1:0");
        await dev.WaitForLineAsync("Ready: ");
        BusyBoxImage.Build().Save(_scratch["base.tar"], "busybox");
        Directory.CreateDirectory(_scratch["shop"]);
        File.WriteAllText(_scratch["shop/Procfile"], "worker: sleep 1000");

        var printed = await RunAsync(0, BinaryProcess.BinaryPath, "deploy", "shop", "--from", "base.tar",
            "--registry", $"{address}/team", "--kubeconfig", ".controlplane/kubeconfig");
        Assert.Contains($"Pushed {address}/team/shop:latest", printed);
        Assert.Contains("worker: 1 ready", printed);
        dev.Interrupt();
        await dev.WaitForExitAsync();
    }

    private async Task<string> RunAsync(int exitCode, string binary, params string[] arguments)
    {
        var result = await BinaryProcess.RunAsync(binary, _scratch.DirectoryPath, null, arguments);
        Assert.True(result.ExitCode == exitCode, $"{result}");
        return result.Output;
    }
}
