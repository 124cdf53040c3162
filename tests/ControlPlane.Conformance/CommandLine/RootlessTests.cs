using System.Text.Json.Nodes;
using ControlPlane.Conformance.Deploy;
using ControlPlane.Conformance.Networking;
using ControlPlane.Harness;
using ControlPlane.Harness.Images;

namespace ControlPlane.Conformance.CommandLine;

/// <summary>A new user's first steps without root. When the tests run as root, all commands run as UID 65534.
/// </summary>
[Collection(nameof(HostPortTests))]
public sealed class RootlessTests : IAsyncLifetime
{
    private static readonly string[] Dev = ["dev", "--listen", "127.0.0.1:0", "--dashboard-listen", "127.0.0.1:0"];

    private readonly Scratch _scratch = new();
    private readonly int _port = Scratch.FreePorts(1)[0];
    private string _binary = BinaryProcess.BinaryPath;

    private string Home => _scratch["home"];

    private Dictionary<string, string> Variables => new()
    {
        ["HOME"] = Home,
        ["DOTNET_CLI_HOME"] = Home,
        ["NUGET_PACKAGES"] = $"{Home}/packages",
        ["TMPDIR"] = Home,
        ["KUBECONFIG"] = $"{Home}/.controlplane/kubeconfig",
        ["CONTROLPLANE_RUNTIME"] = "auto",
        ["DOTNET_CLI_TELEMETRY_OPTOUT"] = "1",
    };

    public async ValueTask InitializeAsync()
    {
        _binary = await OrdinaryUser.PrepareAsync(_scratch);
        var trial = await TryAsync(null, "unshare", "-Urm", "mount", "-t", "tmpfs", "trial", "/tmp");
        Assert.SkipUnless(trial.ExitCode == 0, $"this machine does not allow user namespaces: {trial.Error}");
    }

    public ValueTask DisposeAsync()
    {
        _scratch.Dispose();
        return ValueTask.CompletedTask;
    }

    [SlowFact]
    public async Task The_quick_start_runs_and_reports_its_limitations_with_and_without_a_user_namespace()
    {
        var inside = await TryAsync(null, [_binary, .. Dev, "--demo", "--until-complete"]);
        Assert.True(inside.ExitCode == 0 && inside.Output.Contains("Hello from ControlPlane"), $"{inside}");
        Assert.Contains("Note: No pod network", inside.Error);
        Assert.DoesNotContain("No images", inside.Error);

        var outside = await TryAsync(
            null, [_binary, .. Dev, "--demo", "--until-complete", "--data", "other", "--user-namespace", "false"]);
        Assert.True(outside.ExitCode == 0 && outside.Output.Contains("Hello from ControlPlane"), $"{outside}");
        Assert.Contains("Note: No images and no volumes", outside.Error);
        Assert.Contains("A pod fails unless you annotate", outside.Error);
    }

    [SlowFact]
    public async Task A_Deployment_runs_its_image_with_volumes_and_a_host_process_gets_its_mounts()
    {
        Assert.SkipWhen(TestImage.FindBinary("nginx") is null, "nginx is not installed");
        using var registry = new FakeRegistry();
        registry.Add("web:1", TestImage.Of(new JsonObject(),
        [
            TestImage.Layer(TestImage.Text("gone/file", "x"), TestImage.Text("etc/removed", "x")),
            TestImage.Binaries("nginx", "sh", "id", "ls", "cat"),
            TestImage.Layer(TestImage.Text("gone/.wh..wh..opq", ""), TestImage.Text("etc/.wh.removed", "")),
        ]));
        var (server, address) = await registry.ServeAsync();
        await using var serving = server;
        await using var dev = await StartDevAsync();
        await RunAsync($$$"""
            apiVersion: v1
            kind: ConfigMap
            metadata: {name: site}
            data:
              index.html: first page
              nginx.conf: |
                daemon off; pid /var/lib/nginx/pid; error_log stderr; events {}
                http { access_log /dev/stdout; server { listen 127.0.0.1:{{{_port}}}; root /site; } }
            ---
            apiVersion: apps/v1
            kind: Deployment
            metadata: {name: web}
            spec:
              selector: {matchLabels: {app: web}}
              template:
                metadata: {labels: {app: web}}
                spec:
                  shareProcessNamespace: true
                  initContainers:
                  - name: root
                    image: {{{address}}}/web:1
                    command: [sh, -c, 'id -u > /dev/shm/id; [ ! -e /gone/file -a ! -e /etc/removed ]']
                  containers:
                  - name: nginx
                    image: {{{address}}}/web:1
                    command: [nginx, -e, stderr, -c, /site/nginx.conf]
                    securityContext: {runAsUser: 101, readOnlyRootFilesystem: true}
                    resources: {limits: {memory: 100Mi}}
                    readinessProbe:
                      exec: {command: [sh, -c, '[ $(id -u)$(cat /dev/shm/id) = 1010 ]']}
                      periodSeconds: 1
                      timeoutSeconds: 30
                    volumeMounts: [{name: site, mountPath: /site}, {name: state, mountPath: /var/lib/nginx}]
                  volumes:
                  - {name: site, configMap: {name: site}}
                  - name: state
                    ephemeral:
                      volumeClaimTemplate:
                        spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Mi} } }
            ---
            apiVersion: v1
            kind: Pod
            metadata: {name: host, annotations: {controlplane.dev/runtime: process}}
            spec:
              restartPolicy: Never
              containers:
              - name: main
                image: unused
                command: [sh, -c, 'echo $(cat /rootless-site/index.html) $(ls /srv/rootless) $(id -u)']
                volumeMounts: [{name: site, mountPath: /rootless-site}, {name: site, mountPath: /srv/rootless/page}]
              volumes: [{name: site, configMap: {name: site}}]
            """, "apply", "-f", "-");
        await UntilAsync("1/1", "get", "deployment", "web");
        await UntilPageAsync("first page");
        await UntilAsync("Completed", "get", "pod", "host");
        var user = await TryAsync(null, "id", "-u");
        Assert.Equal($"first page page {user.Output}", await RunAsync(null, "logs", "host"));
        await UntilAsync("LimitsNotEnforced", "get", "events");

        await UntilAsync("Bound", "get", "pvc");
        await RunAsync(null, "delete", "deployment", "web");
        await Eventually.BecomesAsync(() => RunAsync(null, "get", "pvc,pv", "-o", "name"), all => all == "");
    }

    [SlowFact]
    public async Task An_imported_project_starts_only_after_the_command_that_its_pod_names()
    {
        using var registry = new FakeRegistry();
        registry.Add("box", BusyBoxImage.Build());
        var (server, address) = await registry.ServeAsync();
        await using var serving = server;
        await using var dev = await StartDevAsync();
        File.WriteAllText($"{Home}/compose.yaml",
            $"services: {{db: {{image: '{address}/box', command: sleep 999, stop_grace_period: 1s}} }}");
        await RunAsync(await RunAsync(null, "import", "compose.yaml"), "apply", "-f", "-");

        var waiting = await UntilAsync("sudo controlplane dev", "get", "pods", "-o", "json");
        var remedy = waiting.Split("other hosts with `controlplane ")[1].Split('`')[0];
        await RunAsync(null, remedy.Split(' '));

        await UntilAsync("Running", "get", "pods");
    }

    [SlowFact]
    public async Task The_plugin_tutorial_serves_its_page()
    {
        Assert.SkipUnless(File.Exists("/usr/bin/python3"), "python3, which serves the site, is not installed");
        await using var dev = await StartDevAsync();
        await RunAsync(null, "plugin", "new", "website");
        await using var plugin = Start("dotnet", "run", "website.cs", "-p:UseSharedCompilation=false");
        try
        {
            await plugin.WaitForLineAsync("Website installed; watching");
            await RunAsync("{apiVersion: example.dev/v1, kind: Website, metadata: {name: hello}, "
                + $"spec: {{html: Hello, port: {_port}}} }}", "apply", "-f", "-");
            await UntilAsync("true", "get", "websites");
            await UntilPageAsync("<h1>Hello</h1>");
        }
        finally
        {
            plugin.KillTree();
        }
    }

    [SlowFact]
    public async Task Two_versions_of_a_directory_are_deployed_and_served_at_the_printed_URL()
    {
        BusyBoxImage.Build().Save(_scratch["base.tar"], "busybox");
        var site = Directory.CreateDirectory($"{Home}/My Site").FullName;
        await using var dev =
            await StartDevAsync("--ingress-listen", "127.0.0.1:0", "--ingress-tls-listen", "127.0.0.1:0");
        foreach (var page in (string[])["first", "second"])
        {
            File.WriteAllText($"{site}/index.html", page);
            var printed = await RunAsync(
                null, "deploy", site, "--from", "../base.tar", "--command", "busybox httpd -f -p $PORT");
            var url = printed.Split("Deployed: ")[^1].Trim();
            Assert.StartsWith("http://my-site.localhost:", url);
            Assert.Equal(page, (await TryAsync(null, "curl", "-s", "--noproxy", "*", url)).Output);
        }

        dev.Interrupt();
        Assert.Equal(0, await dev.WaitForExitAsync());
    }

    [SlowFact]
    public Task After_sudo_the_users_commands_and_own_cluster_work() => AlternateAsync(isRootFirst: true);

    [SlowFact]
    public Task The_users_cluster_survives_a_run_with_sudo() => AlternateAsync(isRootFirst: false);

    [SlowFact]
    public async Task Root_hands_nothing_over_through_a_link_of_the_user()
    {
        var guarded = Directory.CreateDirectory(_scratch["guarded"]).FullName;
        await TryAsync(null, "ln", "-s", guarded, ".controlplane");
        foreach (var flags in (string[][])[[], ["--data", ".controlplane/below"]])
        {
            await using var dev = StartWithSudo(flags);
            await dev.WaitForLineAsync(".controlplane is a symbolic link");
            Assert.Equal(1, await dev.WaitForExitAsync());
        }

        Assert.Empty(Directory.GetFileSystemEntries(guarded));
        Assert.Equal("0\n", (await TryAsync(null, "stat", "-c", "%u", guarded)).Output);
    }

    // Each run adds a ConfigMap as the user. The third must find the first one's.
    private async Task AlternateAsync(bool isRootFirst)
    {
        File.WriteAllText(_scratch["guarded"], "unchanged");
        var listed = "";
        foreach (var (index, isRoot) in new[] { isRootFirst, !isRootFirst, isRootFirst }.Index())
        {
            if (isRoot) await TryAsync(null, "ln", "-sf", _scratch["guarded"], ".controlplane/kubeconfig");
            await using var dev = isRoot ? StartWithSudo() : Start([_binary, .. Dev]);
            await dev.WaitForLineAsync("Ready: ");
            await RunAsync($"{{apiVersion: v1, kind: ConfigMap, metadata: {{name: run-{index} }} }}", "apply", "-");
            listed = await RunAsync(null, "get", "configmaps", "-o", "name");
            dev.Interrupt();
            await dev.WaitForExitAsync();
        }

        Assert.EndsWith("configmap/run-0\nconfigmap/run-2\n", listed);
        Assert.Equal("unchanged", File.ReadAllText(_scratch["guarded"]));
        Assert.Equal("0\n", (await TryAsync(null, "stat", "-c", "%u", _scratch["guarded"])).Output);
    }

    private BinaryProcess StartWithSudo(params string[] flags)
    {
        Assert.SkipUnless(Environment.IsPrivilegedProcess, "acting as sudo needs root");
        string[] words = ["SUDO_UID=65534", "SUDO_GID=65534", _binary, .. Dev, "--kubelet-dir", "kubelet", .. flags];
        return BinaryProcess.Start("env", Home, Variables, words);
    }

    private async Task<BinaryProcess> StartDevAsync(params string[] flags)
    {
        var dev = Start([_binary, .. Dev, .. flags]);
        await dev.WaitForLineAsync("Ready: ");
        return dev;
    }

    private BinaryProcess Start(params string[] words) =>
        BinaryProcess.Start("env", Home, Variables, [.. OrdinaryUser.Prefix, .. words]);

    private Task<Finished> TryAsync(string? input, params string[] words) =>
        BinaryProcess.RunAsync("env", Home, Variables, [.. OrdinaryUser.Prefix, .. words], input);

    private async Task<string> RunAsync(string? input, params string[] arguments)
    {
        var result = await TryAsync(input, [_binary, .. arguments]);
        Assert.True(result.ExitCode == 0, $"{result}");
        return result.Output;
    }

    // Include the events in the output, so that a timeout shows them.
    private Task<string> UntilAsync(string text, params string[] arguments) => Eventually.BecomesAsync(
        async () => $"{await RunAsync(null, arguments)}\f{await RunAsync(null, "get", "events")}",
        output => output.Split('\f')[0].Contains(text));

    private Task<string> UntilPageAsync(string text) => Eventually.BecomesAsync(
        async () => (await TryAsync(null, "curl", "-s", "--noproxy", "*", $"http://127.0.0.1:{_port}")).Output,
        page => page.Contains(text));
}
