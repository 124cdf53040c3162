using ControlPlane.Client.Configuration;
using ControlPlane.Conformance.Deploy;
using ControlPlane.Harness;

namespace ControlPlane.Conformance.CommandLine;

/// <summary>Runs each script with the Linux client, and with the Windows client under Wine, and compares.</summary>
[Trait("Suite", "Long")]
[Trait("Part", "laptops")]
public sealed class WindowsClientTests(ITestOutputHelper output) : IAsyncDisposable
{
    private static readonly string[] Systems = ["linux", "windows"];

    private readonly AppCluster _cluster = new(output);

    public ValueTask DisposeAsync() => _cluster.DisposeAsync();

    [SlowFact]
    public async Task Import_writes_the_same_manifests()
    {
        Prepare();
        Write("compose.yaml", """
            name: shop
            include: [parts/cache/compose.yaml]
            services:
              web:
                image: nginx
                secrets: [pw]
                configs: [{source: site, target: etc/site.conf}]
                volumes: ['./conf:/etc/nginx/conf.d:ro', {type: bind, source: data/uploads, target: /uploads}]
            secrets: {pw: {file: conf/more/pw}}
            configs: {site: {content: hello}}
            """);
        Write("parts/cache/compose.yaml", "services: {cache: {image: redis, volumes: ['./data:/data']}}");
        Write("conf/more/pw", "secret");
        Write("marathon/shop.json", """
            {"id": "/shop", "apps": [{"id": "db", "cmd": "serve", "container": {"type": "MESOS", "volumes": [
              {"containerPath": "data", "mode": "RW", "persistent": {"size": 100}}]}}]}
            """);
        var manifests = await BothAsync("cli import compose.yaml; cli import marathon");
        foreach (var path in (string[])["/run/secrets/pw", "/etc/site.conf", "/mnt/mesos/sandbox/data", "/shop/db"])
        {
            Assert.Contains($" {path}\n", manifests);
        }
    }

    [SlowFact]
    public async Task Apply_deploy_backfill_and_jobs_have_the_same_results()
    {
        Prepare();
        _cluster.Registry.Add("library/busybox", BusyBoxImage.Build());
        await _cluster.StartAsync();
        await LogInAsync();
        await Task.WhenAll(BackfillAsync(), DeployAsync(), RunJobAsync());
    }

    [SlowFact]
    public async Task PowerShell_completes_commands_and_flags()
    {
        Prepare();
        Write("complete.ps1", """
            controlplane completion powershell | Out-String | iex
            foreach ($line in 'controlplane dep', 'echo a; controlplane job ', 'controlplane job run --gp') {
              (TabExpansion2 $line $line.Length).CompletionMatches.CompletionText -join ' '
            }
            """);
        var completed = await _cluster.ShellAsync("PATH=${CLI%/*}:$PATH pwsh -NoProfile linux/complete.ps1");
        Assert.Equal("deploy\ncancel delete fetch list logs retry run\n--gpus\n", completed);
    }

    private async Task BackfillAsync()
    {
        Write("manifests/nightly.yaml", """
            apiVersion: controlplane.dev/v1
            kind: Workflow
            metadata: {name: nightly}
            spec:
              schedule: 0 6 * * *
              timeZone: Europe/Paris
              suspend: true
              steps:
              - {name: a, job: {template: {spec: {containers: [{name: a, image: busybox, command: [sleep, '0']}]}}}}
            """.ReplaceLineEndings("\r\n"));
        var runs = await BothAsync("""
            cli apply -f manifests; cli get workflow nightly -o json | jq .spec
            cli workflow backfill nightly --from 2025-03-29 --to 2025-03-30 | cut -d ' ' -f 1 | sort -u
            """);
        Assert.EndsWith("2025-03-29T05:00:00Z\n2025-03-30T04:00:00Z\n", runs);
    }

    private async Task DeployAsync()
    {
        Write("app/Procfile", "web: busybox httpd -f -p $PORT -h site\r\n");
        Write("app/site/docs/index.html", "hello");
        Write("app/Appfile.yaml", """
            from: busybox
            schedules: {tidy: {schedule: 0 3 * * *, command: sleep 1, timeZone: Europe/Paris}}
            """);

        // The names of the image and the config's Secret differ between namespaces, and so does the version.
        var deployed = await BothAsync($$"""
            cli deploy app --host $SYSTEM.test {{TestTimeout.Flag}} >&2
            cli get cronjob app-tidy -o json | jq '.spec | del(.. | .image?)' | sed "s/$SYSTEM/SYSTEM/" |
              grep -v -e controlplane.dev/app-version -e app.config-
            $CLI app run -a app 'busybox find . -type f | busybox sort; cat site/docs/index.html'
            """);
        Assert.Contains("Europe/Paris", deployed);
        Assert.Contains("./site/docs/index.html\nhello", deployed);

        Write("app/Appfile.yaml", "{from: busybox, schedules: {a: {schedule: '@daily', command: a, timeZone: Mars}}}");
        Assert.Contains("unknown time zone Mars", await BothAsync("cli deploy app 2>&1 | grep -o 'unknown time.*'"));
    }

    private async Task RunJobAsync()
    {
        Write("model/old.sh", "echo\r\n");
        Write("model/steps/train.sh", "mkdir out; echo weights >out/model.bin; echo log >log-12:30.txt; echo trained");
        var fetched = await BothAsync("""
            cd model; cli job run --name train --cpus 10m --from busybox -- sh steps/train.sh 2>../errors ||
              { cat ../errors >&2; exit 1; }
            grep CRLF ../errors; cli job fetch train >&2; cd results/train/0; cat out/model.bin log-12*30.txt
            """);
        Assert.Matches("^trained\nwarning: .*CRLF.*: old.sh;.*\nweights\nlog\n$", fetched);
        Assert.True(File.Exists(_cluster.Scratch["windows/model/results/train/0/log-12%3A30.txt"]));
    }

    private void Prepare()
    {
        var windows = Environment.GetEnvironmentVariable("CONTROLPLANE_TEST_WINDOWS_CLIENT");
        Assert.SkipWhen(windows is null, "run .ci/long laptops, which installs Wine and PowerShell");
        _cluster.Environment["CLI"] = BinaryProcess.BinaryPath;
    }

    // Wine 8 can neither use a client certificate nor verify the server's.
    private async Task LogInAsync()
    {
        var adminConfig = _cluster.Environment["KUBECONFIG"];
        var server = KubeConfig.Load(adminConfig).Resolve().Servers[0];
        using var admin = new JsonCluster(adminConfig);
        foreach (var system in Systems)
        {
            await admin.CreateAsync("/api/v1/namespaces", $"metadata: {{name: {system}}}");
            await admin.CreateAsync($"/api/v1/namespaces/{system}/serviceaccounts", "metadata: {name: ann}");
            await admin.CreateAsync($"/apis/rbac.authorization.k8s.io/v1/namespaces/{system}/rolebindings", $$"""
                metadata: {name: ann}
                roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: edit}
                subjects: [{kind: ServiceAccount, name: ann, namespace: {{system}} }]
                """);
            var issued = await admin.CreateAsync($"/api/v1/namespaces/{system}/serviceaccounts/ann/token", "spec: {}");
            File.WriteAllText(_cluster.Scratch[$"{system}.kubeconfig"], $$"""
                current-context: a
                contexts: [{name: a, context: {cluster: a, user: a, namespace: {{system}} } }]
                clusters: [{name: a, cluster: {server: "{{server}}", insecure-skip-tls-verify: true} }]
                users: [{name: a, user: {token: {{issued.Text("status", "token")}} } }]
                """);
        }
    }

    private void Write(string file, string content)
    {
        foreach (var system in Systems) _cluster.Write($"../{system}/{file}", content);
    }

    // Returns the standard output, which must be the same. In the script, `cli` is the system's client.
    private async Task<string> BothAsync(string script)
    {
        var outputs = await Task.WhenAll(Systems.Select(async system =>
        {
            var client = system == "linux" ? "\"$CLI\"" : "$CONTROLPLANE_TEST_WINDOWS_CLIENT";
            var file = _cluster.Scratch[$"{Guid.NewGuid():n}.output"];
            await _cluster.ShellAsync($$"""
                cli() { {{client}} "$@"; }
                export SYSTEM={{system}} KUBECONFIG=$PWD/{{system}}.kubeconfig
                exec >{{file}}; cd $SYSTEM
                {{script}}
                """);
            var printed = File.ReadAllText(file).Replace("\r\n", "\n");
            output.WriteLine($"{system} printed:\n{printed}");
            return printed;
        }));
        Assert.Equal(outputs[0], outputs[1]);
        return outputs[0];
    }
}
