using ControlPlane.Harness;

namespace ControlPlane.Conformance.Operations;

public sealed class LargeUpgradeTests
{
    private const string Maps = "/api/v1/namespaces/default/configmaps";

    // 153 MiB. The default quota for the heap below is 128 MiB.
    private const int MapCount = 800;

    private static readonly string Value = new('a', 200_000);

    [SlowFact]
    [Trait("Suite", "Long")]
    [Trait("Part", "overload")]
    public async Task A_cluster_with_more_than_its_new_default_quota_keeps_its_data_and_can_grow()
    {
        var released = Environment.GetEnvironmentVariable("RELEASE_BINARY_a4004e55");
        Assert.SkipWhen(released is null, "RELEASE_BINARY_a4004e55 is not set; run .ci/long overload");
        using var scratch = new Scratch();
        await using (var old = await StartAsync(released, scratch))
        {
            using var writer = new JsonCluster(scratch["s/kubeconfig"]);
            for (var index = 0; index < MapCount; index++) await CreateAsync(writer, index);
            old.Terminate();
            await old.WaitForExitAsync();
        }

        await using var server = await StartAsync(BinaryProcess.BinaryPath, scratch);
        await Eventually.UntilAsync(() => server.Output.Contains("the store's quota is 232 MiB"), () => server.Output);
        using var api = new JsonCluster(scratch["s/kubeconfig"]);
        await CreateAsync(api, MapCount);
        for (var index = 0; index <= MapCount; index++)
        {
            Assert.Equal($"{index}{Value}", (await api.FindAsync($"{Maps}/m-{index}")).Text("data", "a"));
        }
    }

    private static Task CreateAsync(JsonCluster api, int index) =>
        api.CreateAsync(Maps, $"metadata: {{name: m-{index}}}\ndata: {{a: {index}{Value}}}");

    // The heap of a cgroup with 1 GiB.
    private static async Task<BinaryProcess> StartAsync(string binary, Scratch scratch)
    {
        Dictionary<string, string> environment = new() { ["DOTNET_GCHeapHardLimit"] = "0x30000000" };
        var server = BinaryProcess.Start(binary, scratch.DirectoryPath, environment,
            ["server", "--name", "s", "--data", "s", "--listen", "127.0.0.1:0"]);
        await server.WaitForLineAsync("export KUBECONFIG=");
        return server;
    }
}
