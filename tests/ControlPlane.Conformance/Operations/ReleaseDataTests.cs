using System.Security.Cryptography;
using System.Text;
using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.Apps;
using ControlPlane.Api.Kinds.Ingresses;
using ControlPlane.Api.Kinds.Leases;
using ControlPlane.Api.Kinds.Namespaces;
using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Api.Kinds.ServiceAccounts;
using ControlPlane.Api.Patches;
using ControlPlane.Client.Configuration;
using ControlPlane.Client.Http;
using ControlPlane.Harness;
using ControlPlane.Server.Migrations;
using ControlPlane.Server.Migrations.Apps;

namespace ControlPlane.Conformance.Operations;

/// <summary>
/// Checks that data written by past releases still opens. <c>tests/releases/write-data</c> records it.
/// </summary>
public sealed partial class ReleaseDataTests
{
    private static CancellationToken Token => TestContext.Current.CancellationToken;

    private static string Recordings => Path.Combine(Repository.Root, "tests/releases");

    public static TheoryData<string> Releases() => RecordingsNamed("*.tar.*");

    /// <summary>The recordings from 0.7 on, which also have volumes, backups and a plug-in.</summary>
    public static TheoryData<string> ReleasesWithContents() => RecordingsNamed("*.tar.xz");

    [Theory]
    [MemberData(nameof(Releases))]
    public async Task Server_and_agent_open_their_directories_and_replace_nothing(string release)
    {
        using var scratch = await ExtractAsync(release);
        var recorded = await ReadSnapshotAsync(scratch);
        await using var server = await StartServerAsync(scratch, "server");
        using var connection = new ApiConnection(KubeConfig.Load(scratch["server/kubeconfig"]).Resolve());
        var client = new HttpResourceClient(connection);
        var objects = await RequireUpgradedAsync(recorded, connection);
        await RequireImagesAsync(recorded, connection);

        // Only a push writes an ImageTag, and the leader undoes the interrupted release at any moment.
        var writable = objects.Where(
            item => item.Resource.Kind.Kind != "ImageTag" && !item.Name.StartsWith("blog", StringComparison.Ordinal));
        foreach (var item in writable) await WriteBackAsync(client, item.Key);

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
            var before = kind.Select(item => item.Name).Order().ToList();
            var names = now.Items.Select(item => item.Name).Order();
            // Scheduled backups are overdue in old data, so new ones appear within seconds.
            var isScheduled = kind.Key.Kind.Kind == "VolumeBackup";
            Assert.Equal(before, isScheduled ? names.Where(before.Contains) : names);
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
        var recorded = await ReadSnapshotAsync(scratch);
        await RestoreAsync(scratch, "snapshot", "restore", "backup.snap");
        recorded.IsRestored = true;
        await using var server = await StartServerAsync(scratch, "restored");
        using var connection = new ApiConnection(KubeConfig.Load(scratch["restored/kubeconfig"]).Resolve());
        await RequireUpgradedAsync(recorded, connection);
    }

    [Theory]
    [MemberData(nameof(ReleasesWithContents))]
    public async Task A_cluster_backup_restores_with_every_object_and_image(string release)
    {
        using var scratch = await ExtractAsync(release);
        var backup = Directory.GetFiles(scratch["backups"], "controlplane-*.age").Max(StringComparer.Ordinal)!;
        await RequireSuccessAsync(scratch, "bash", "-o", "pipefail", "-c",
            $"age -d -i backup.key '{backup}' | tar -xzO --wildcards 'snapshot/*' >opened.snap");
        var recorded = new RecordedObjects(scratch["opened.snap"], scratch["encryption.keys"]);
        Assert.Contains(recorded.Documents, one => one.Text("metadata", "name") == "shop-env");

        // The backup must have the key and the images itself.
        File.Delete(scratch["encryption.keys"]);
        await RestoreAsync(scratch, "backup", "restore", backup, "--identity", "backup.key");
        recorded.IsRestored = true;
        await using var server = await StartServerAsync(scratch, "restored");
        using var connection = new ApiConnection(KubeConfig.Load(scratch["restored/kubeconfig"]).Resolve());
        await RequireUpgradedAsync(recorded, connection);
        await RequireImagesAsync(recorded, connection);
    }

    [Theory]
    [MemberData(nameof(ReleasesWithContents))]
    public async Task Apps_databases_and_the_plugin_run_on_their_data_and_on_its_backups(string release)
    {
        Assert.SkipUnless(Environment.IsPrivilegedProcess, "needs root");
        Assert.SkipUnless(Directory.Exists(Environment.GetEnvironmentVariable("CONTROLPLANE_TEST_PATRONI")),
            "needs CONTROLPLANE_TEST_PATRONI, from .ci/patroni-image");
        using var scratch = new Scratch();
        await RequireSuccessAsync(scratch,
            Path.Combine(Recordings, "read-contents"), BinaryProcess.BinaryPath, Path.Combine(Recordings, release));
    }

    private static TheoryData<string> RecordingsNamed(string pattern) =>
    [
        .. Directory.GetFiles(Recordings, pattern).Order()
            .Select(path => new TheoryDataRow<string>(Path.GetFileName(path)) { Explicit = true }),
    ];

    private static async Task<Scratch> ExtractAsync(string release)
    {
        var scratch = new Scratch();
        await RequireSuccessAsync(
            scratch, "tar", "--no-same-owner", "--exclude=store-1", "-xf", Path.Combine(Recordings, release));
        return scratch;
    }

    private static Task RestoreAsync(Scratch scratch, params string[] command) => RequireSuccessAsync(
        scratch, BinaryProcess.BinaryPath,
        [.. command, "--data", "restored", "--name", "s1",
            "--initial-cluster", $"s1=127.0.0.1:{Scratch.FreePorts(1)[0]}"]);

    private static async Task RequireSuccessAsync(Scratch scratch, string program, params string[] arguments)
    {
        var finished = await BinaryProcess.RunAsync(program, scratch.DirectoryPath, null, arguments);
        Assert.True(finished.ExitCode == 0, finished.ToString());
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

    /// <summary>Reads the snapshot, and checks it against the objects that the release has listed.</summary>
    private static async Task<RecordedObjects> ReadSnapshotAsync(Scratch scratch)
    {
        var recorded = new RecordedObjects(scratch["backup.snap"], scratch["encryption.keys"]);
        var listing = JsonNode.Parse(await File.ReadAllTextAsync(scratch["objects.json"], Token))!.AsArray();
        var listed = listing.Where(one => one.Text("kind") != "Event").Select(one => one.Text("uid")).ToList();
        Assert.NotEmpty(listed);
        Assert.Empty(listed.Except(recorded.Documents.Select(one => one.Text("metadata", "uid"))));
        return recorded;
    }

    /// <summary>Lets the server finish its upgrade, and then compares its objects with the recorded ones.</summary>
    private static async Task<List<ResourceObject>> RequireUpgradedAsync(
        RecordedObjects recorded, ApiConnection connection)
    {
        // No agent runs, so report their upgrade for them, and the end of their proxies.
        var client = new HttpResourceClient(connection);
        var upgraded = JsonNode.Parse($$"""{"status": {"nodeInfo": {"kubeletVersion": "v{{Product.Version}}"} } }""")!;
        foreach (var node in (await client.ListAsync(Node.Resource, ListQuery.All, Token)).Items)
        {
            await client.MergePatchAsync(node.Key, upgraded.AsObject(), Token, "status");
        }

        var leases = await client.ListAsync<Lease>(new ListQuery(BuiltInIngress.Namespace), Token);
        foreach (var lease in leases.Where(one => one.Metadata.Name.StartsWith(BuiltInIngress.Name)))
        {
            await client.DeleteIfExistsAsync(lease, Token);
        }

        // The leader would first wait for a renewal, as it does in read-contents.
        var locks = await client.ListAsync(Lease.Resource, new(null, AppLabels.Lock), Token);
        foreach (var held in locks.Items) await ReleaseResolver.RecoverAsync(client, held, Token);
        await Eventually.BecomesAsync(
            () => client.GetSettingsAsync(Token), settings => settings.MigrationCount == MigrationList.All.Length);
        var keys = await connection.FetchAsync(
            HttpMethod.Post, "/controlplane/v1/keys/status", "{}"u8.ToArray(), cancellationToken: Token);
        Assert.NotEmpty(JsonNode.Parse(keys).Text("encryptionKey"));

        // The controllers run once a new namespace has its ServiceAccount.
        await client.CreateAsync(Namespace.Resource, null,
            """{"apiVersion":"v1","kind":"Namespace","metadata":{"name":"opened"}}"""u8.ToArray(),
            WriteQuery.Default, Token);
        var account = new ResourceKey(ServiceAccount.Resource, "opened", "default");
        await Eventually.BecomesAsync(() => client.FindAsync(account, Token), found => found is not null);

        return await recorded.RequireServedAsync(connection, Token);
    }

    /// <summary>Pulls every blob of every recorded image. Releases before 0.5 have recorded none.</summary>
    private static async Task RequireImagesAsync(RecordedObjects recorded, ApiConnection connection)
    {
        foreach (var image in recorded.Documents.Where(one => one.Text("kind") == "ImageTag"))
        {
            var repository = $"/v2/{image.Text("metadata", "namespace")}/{image.Text("spec", "repository")}";
            foreach (var digest in image.Texts("spec", "blobs"))
            {
                var route = digest == image.Text("spec", "digest") ? "manifests" : "blobs";
                var blob = await connection.FetchAsync(
                    HttpMethod.Get, $"{repository}/{route}/{digest}", cancellationToken: Token);
                Assert.Equal(digest, $"sha256:{Convert.ToHexStringLower(SHA256.HashData(blob))}");
            }
        }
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
