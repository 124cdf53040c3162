using ControlPlane.Harness;

namespace ControlPlane.Conformance.Dashboards;

/// <summary>Tests <c>controlplane dashboard token</c> and the sample dashboards against three real servers.</summary>
public sealed class OwnDashboardTests
{
    [SlowFact]
    public async Task Both_samples_resume_after_a_leader_change_and_stop_when_their_token_is_revoked()
    {
        using var scratch = new Scratch();
        await using var browser = ToolBrowser.Start(scratch);
        var samples = Path.Combine(Repository.Root, "samples");
        File.Copy(Path.Combine(samples, "dashboard-console", "watch-pods.cs"), scratch["watch-pods.cs"]);

        // A sandbox reaches no registry, so .ci/install has restored the sample's packages into a directory.
        var packages = Environment.GetEnvironmentVariable("CONTROLPLANE_TEST_PACKAGES");
        string[] source = packages is null ? [] : [$"-p:RestoreSources={packages}", "-p:NuGetAudit=false"];
        var build = await BinaryProcess.RunAsync("dotnet", scratch.DirectoryPath, null,
            ["build", "watch-pods.cs", "-o", "client", "--disable-build-servers", .. source]);
        Assert.True(build.ExitCode == 0, build.ToString());

        var port = Scratch.FreePorts(1)[0];
        var origin = $"http://127.0.0.1:{port}";
        await using var group = await ServerGroup.StartAsync(scratch, 3, false, "--allowed-origins", origin);
        var leader = await group.LeaderAsync();
        var survivor = (leader + 1) % 3;
        var servers = string.Join(',', Enumerable.Range(leader, 3).Select(index => group.Url(index % 3)));
        var everywhere = await RunAsync(null, "dashboard", "token");
        var local = await RunAsync(null, "dashboard", "token", "board", "-n", "default", "--ttl", "1h");
        Assert.Matches(@"board\s+default .*\ndefault\s+<all> ", await RunAsync(null, "dashboard", "token", "--list"));
        await AssertScopesAsync(scratch, group.Url(survivor), everywhere, local);

        await CreateAsync("a", "b");
        await using var console = BinaryProcess.Start("dotnet", scratch.DirectoryPath,
            new Dictionary<string, string> { ["CONTROLPLANE_TOKEN"] = everywhere },
            ["client/watch-pods.dll", scratch["seed/pki/ca.crt"], servers]);
        await browser.DoAsync($"serve {samples}/dashboard-web | {port}", $"open {origin}",
            $"fill [name=servers] | {servers}", $"fill [name=token] | {local}", "fill [name=namespace] | default",
            "click button", $"see Watching {group.Url(leader)}", Rows("a", "b"));
        await console.WaitForLineAsync("(total 2)");

        // The console client is paused, so these changes certainly happen while it has no connection.
        console.Pause();
        await group.KillAsync(leader);
        await group.LeaderAsync();
        await CreateAsync("c", "d");
        await RunAsync(null, "delete", "pod", "a");
        console.Resume();
        await browser.DoAsync("see Resumed on", Rows("b", "c", "d"), "audit sample");
        await console.WaitForLineAsync("DELETED default/a Pending (total 3)");

        // Each pod is added once. A snapshot is in revision order, and the scheduler updates pods concurrently.
        Assert.Equal(["default/a", "default/b", "default/c", "default/d"], console.Output.Split('\n')
            .Where(line => line.StartsWith("ADDED ")).Select(line => line.Split(' ')[1]).Order());

        await RunAsync(null, "dashboard", "token", "--revoke");
        Assert.Equal(1, await console.WaitForExitAsync());
        await RunAsync(null, "dashboard", "token", "board", "-n", "default", "--revoke");
        await browser.DoAsync("see Access denied");
        Assert.DoesNotContain("dashboard-token", await RunAsync(null, "get", "clusterrolebindings,rolebindings", "-A"));

        Task<string> RunAsync(string? input, params string[] arguments) =>
            ToolBrowser.RunAsync(scratch, group.KubeConfig(survivor), input, arguments);

        Task CreateAsync(params string[] names) => RunAsync(string.Join("\n---\n", names.Select(name =>
            $"{{apiVersion: v1, kind: Pod, metadata: {{name: {name}}}, "
                + "spec: {containers: [{name: c, image: i}]}}")), "apply", "-f", "-");

        static string Rows(params string[] names) =>
            $"match tbody | ^{string.Concat(names.Select(name => $@"default\s+{name}\s+Pending\s*"))}$";
    }

    private static async Task AssertScopesAsync(Scratch scratch, string server, string everywhere, string local)
    {
        const string Default = "/api/v1/namespaces/default";
        (string Method, string Path, int Everywhere, int Local)[] expected =
        [
            ("GET", $"{Default}/pods", 200, 200), ("GET", "/api/v1/pods", 200, 403), ("GET", "/api/v1/nodes", 200, 403),
            ("GET", "/apis/controlplane.dev/v1/queues", 200, 403), ("GET", $"{Default}/secrets", 403, 403),
            ("DELETE", $"{Default}/pods", 403, 403), ("POST", $"{Default}/serviceaccounts/default/token", 403, 403),
        ];
        foreach (var (method, path, withEverywhere, withLocal) in expected)
        {
            Assert.Equal($"{path} {withEverywhere} {withLocal}",
                $"{path} {await StatusAsync(everywhere)} {await StatusAsync(local)}");

            async Task<string> StatusAsync(string token) => (await BinaryProcess.RunAsync(
                "curl", scratch.DirectoryPath, null,
                ["-s", "-o", "response", "-w", "%{http_code}", "--noproxy", "*", "--cacert", scratch["seed/pki/ca.crt"],
                    "-X", method, "-H", $"Authorization: Bearer {token}", server + path])).Output;
        }
    }
}
