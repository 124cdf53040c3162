using System.Text;
using System.Text.Json.Nodes;
using ControlPlane.Api.Clients;
using ControlPlane.Api.Documents;
using ControlPlane.Api.Errors;
using ControlPlane.Api.Patches;
using ControlPlane.Api.Resources;
using ControlPlane.Client.Configuration;
using ControlPlane.Client.Http;
using ControlPlane.Harness;

namespace ControlPlane.Conformance.Operations;

/// <summary>
/// Checks that data written by past releases still opens. <c>tests/releases/write-data</c> records it.
/// </summary>
public sealed class ReleaseDataTests
{
    private static CancellationToken Token => TestContext.Current.CancellationToken;

    public static TheoryData<string> Releases() =>
    [
        .. Directory.GetFiles(Path.Combine(AppContext.BaseDirectory, "releases"), "*.tar.gz").Order()
            .Select(path => new TheoryDataRow<string>(Path.GetFileName(path)) { Explicit = true }),
    ];

    [Theory]
    [MemberData(nameof(Releases))]
    public async Task Server_and_agent_open_their_directories_and_replace_nothing(string release)
    {
        using var scratch = await ExtractAsync(release);
        await using var server = await StartServerAsync(scratch, "server");
        using var connection = new ApiConnection(KubeConfig.Load(scratch["server/kubeconfig"]).Resolve());
        var client = new HttpResourceClient(connection);
        var objects = await RequireObjectsAsync(scratch, connection);

        foreach (var item in objects) await WriteBackAsync(client, item.Key);

        // Once a controller has observed a change outside the template, it has also decided against a rollout.
        var workloads = objects.FindAll(
            item => item is { Namespace: "release", Resource.Kind.Kind: "Deployment" or "StatefulSet" or "DaemonSet" });
        foreach (var item in workloads)
        {
            var changed = await client.PatchAsync(item.Key, null, PatchKind.Merge,
                """{"spec":{"revisionHistoryLimit":7}}"""u8.ToArray(), WriteQuery.Default, Token);
            await Eventually.BecomesAsync(async () => (await client.GetAsync(item.Key, Token)).ToDocument(),
                now => now.Number("status", "observedGeneration") == Generation(changed));
        }

        foreach (var kind in objects.Where(item => item.Namespace == "release").GroupBy(item => item.Resource))
        {
            var now = await client.ListAsync(kind.Key, new ListQuery("release"), Token);
            var recorded = kind.Select(item => item.Name).Order().ToList();
            var names = now.Items.Select(item => item.Name).Order();
            // Scheduled backups are overdue in old data, so new ones appear within seconds.
            var isScheduled = kind.Key.Kind.Kind == "VolumeBackup";
            Assert.Equal(recorded, isScheduled ? names.Where(recorded.Contains) : names);
        }

        await using var agent = BinaryProcess.Start(
            scratch.DirectoryPath, "agent", "--kubeconfig", "server/kubeconfig", "--name", "node-1", "--data", "agent");
        var pods = objects.FindAll(item => item.Resource.Kind.Kind == "Pod");
        try
        {
            await agent.WaitForLineAsync("Ready: ");
            await Eventually.BecomesAsync(() => RunAsync(scratch, "logs", "-n", "release", "job/finished"),
                log => log.Output == "written by a release\n");
            // The recorded processes are gone, as after a reboot, so the same pod starts its container again.
            var running = pods.Single(pod => pod.Name.StartsWith("running-", StringComparison.Ordinal));
            await Eventually.BecomesAsync(async () => (await client.GetAsync(running.Key, Token)).ToDocument(),
                pod => pod["status"]!["containerStatuses"]![0] is var status
                    && status.Number("restartCount") == 1 && status.Object("state", "running") is not null);

            // Releases before 0.6 keep no results.
            if (objects.Exists(item => item is { Name: "trained", Resource.Kind.Kind: "Job" }))
            {
                await RequireResultsAsync(scratch);
            }
        }
        finally
        {
            // Pods outlive their agent unless they are killed with it.
            agent.KillTree();
        }
    }

    [Theory]
    [MemberData(nameof(Releases))]
    public async Task A_snapshot_restores_with_every_object(string release)
    {
        using var scratch = await ExtractAsync(release);
        var restore = await BinaryProcess.RunAsync(BinaryProcess.BinaryPath, scratch.DirectoryPath, null,
            ["snapshot", "restore", "backup.snap", "--data", "restored", "--name", "s1",
                "--initial-cluster", $"s1=127.0.0.1:{Scratch.FreePorts(1)[0]}"]);
        Assert.True(restore.ExitCode == 0, restore.ToString());
        await using var server = await StartServerAsync(scratch, "restored");
        using var connection = new ApiConnection(KubeConfig.Load(scratch["restored/kubeconfig"]).Resolve());
        Assert.InRange((await RequireObjectsAsync(scratch, connection)).Count, 30, 1000);
    }

    private static async Task<Scratch> ExtractAsync(string release)
    {
        var scratch = new Scratch();
        var tar = await BinaryProcess.RunAsync("tar", scratch.DirectoryPath, null,
            ["--no-same-owner", "-xzf", Path.Combine(AppContext.BaseDirectory, "releases", release)]);
        Assert.True(tar.ExitCode == 0, tar.ToString());
        return scratch;
    }

    private static async Task<BinaryProcess> StartServerAsync(Scratch scratch, string data)
    {
        string[] keys = File.Exists(scratch["encryption.keys"]) ? ["--encryption-key-file", "encryption.keys"] : [];
        var server = BinaryProcess.Start(scratch.DirectoryPath, ["server", "--name", "s1", "--data", data,
            "--listen", "127.0.0.1:0", "--node-monitor-grace-period", "1h", .. keys]);
        await server.WaitForLineAsync($"export KUBECONFIG={scratch[data]}/kubeconfig");
        return server;
    }

    private static Task<Finished> RunAsync(Scratch scratch, params string[] command) => BinaryProcess.RunAsync(
        BinaryProcess.BinaryPath, scratch.DirectoryPath, null, [.. command, "--kubeconfig", "server/kubeconfig"]);

    /// <summary>Reads each object that the release listed and compares its UID.</summary>
    private static async Task<List<ResourceObject>> RequireObjectsAsync(Scratch scratch, ApiConnection connection)
    {
        var client = new HttpResourceClient(connection);
        var discovery = new ResourceDiscovery(connection);
        var objects = new List<ResourceObject>();
        foreach (var listed in JsonNode.Parse(await File.ReadAllTextAsync(scratch["objects.json"]))!.AsArray())
        {
            var kind = GroupVersionKind.From(listed.Text("apiVersion"), listed.Text("kind"));
            var resource = await discovery.FindAsync(kind, Token);
            Assert.True(resource is not null, $"{kind} is no longer served");
            // Controllers delete these by age, as soon as the server starts on old data.
            if (kind.Kind is "Event" or "CertificateSigningRequest") continue;
            var item = await client.GetAsync(new(resource, listed.TextOrNull("namespace"), listed.Text("name")), Token);
            Assert.Equal((item.Name, listed.Text("uid")), (item.Name, item.Uid));
            objects.Add(item);
        }

        return objects;
    }

    /// <summary>Fetches the results that <c>tests/releases/write-results</c> has left on the node.</summary>
    private static async Task RequireResultsAsync(Scratch scratch)
    {
        var fetched = await RunAsync(scratch, "job", "fetch", "-n", "release", "trained", "fetched");
        Assert.True(fetched.ExitCode == 0, fetched.ToString());
        foreach (var index in (int[])[0, 1])
        {
            var model = await File.ReadAllTextAsync(scratch[$"fetched/{index}/model/last"], Token);
            Assert.Equal($"weights of task {index}\n", model);
        }
    }

    /// <summary>Replaces an object with itself, which must neither fail nor count as a change of its spec.</summary>
    private static async Task WriteBackAsync(HttpResourceClient client, ResourceKey key)
    {
        while (true)
        {
            var before = await client.GetAsync(key, Token);
            try
            {
                var after = await client.UpdateAsync(
                    key, null, Encoding.UTF8.GetBytes(before.ToDocument().ToJsonString()), WriteQuery.Default, Token);
                Assert.Equal((key, Generation(before)), (key, Generation(after)));
                return;
            }
            catch (ApiException changed) when (changed.IsConflict)
            {
                // A controller wrote the status in between.
                continue;
            }
        }
    }

    private static long? Generation(ResourceObject item) => item.ToDocument().Number("metadata", "generation");
}
