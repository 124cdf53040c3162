using System.Text.RegularExpressions;
using ControlPlane.Harness;

namespace ControlPlane.Conformance.Charts;

/// <summary>Argo CD's controller and repository server, as host processes, with a local repository.</summary>
public sealed class ArgoCdTests(ITestOutputHelper output) : GitOpsCluster(output)
{
    private const string Settings = """
        {apiVersion: v1, kind: Namespace, metadata: {name: argocd}}
        ---
        apiVersion: v1
        kind: ConfigMap
        metadata: {name: argocd-cm, namespace: argocd, labels: {app.kubernetes.io/part-of: argocd}}
        ---
        apiVersion: v1
        kind: Secret
        metadata: {name: argocd-secret, namespace: argocd, labels: {app.kubernetes.io/part-of: argocd}}
        stringData: {server.secretkey: test}
        """;

    private const string Project = """
        apiVersion: argoproj.io/v1alpha1
        kind: AppProject
        metadata: {name: default, namespace: argocd}
        spec:
          sourceRepos: ['*']
          destinations: [{namespace: '*', server: '*'}]
          clusterResourceWhitelist: [{group: '*', kind: '*'}]
        """;

    private const string Guarded = """
        apiVersion: controlplane.dev/v1
        kind: VolumeBackup
        metadata: {name: hook, annotations: {argocd.argoproj.io/hook: PreSync}}
        spec: {claim: flies}
        ---
        {apiVersion: v1, kind: ConfigMap, metadata: {name: release}}
        """;

    private readonly List<BinaryProcess> _programs = [];

    public override async ValueTask DisposeAsync()
    {
        foreach (var program in _programs) await program.DisposeAsync();
        await base.DisposeAsync();
    }

    [SlowFact]
    [Trait("Suite", "Long")]
    [Trait("Part", "gitops")]
    public async Task Argo_CD_syncs_our_kinds_in_waves_and_sees_failures_but_no_drift()
    {
        var argo = Environment.GetEnvironmentVariable("CONTROLPLANE_TEST_ARGOCD");
        Assert.SkipWhen(argo is null, "CONTROLPLANE_TEST_ARGOCD is not set");
        await StartAsync();
        await StartArgoAsync(argo);
        await RunAsync("git init -q repository");
        Write("repository/kinds/all.yaml", Examples);
        Write("repository/guarded/all.yaml", Guarded);
        await ReleaseWebAsync("one");
        foreach (var name in (string[])["kinds", "guarded", "web"]) await ApplyAsync(ApplicationOf(name));

        await UntilAsync(Show("web"), "^Synced Healthy Succeeded");
        await ReleaseWebAsync("broken");
        await UntilAsync(Show("guarded"), "^OutOfSync .* Failed");
        Assert.Contains("not found", await RunAsync("kubectl get configmap release", succeeds: false));

        // A failed migration or a difference would have ended or repeated the first operation.
        var synced = await UntilAsync(Show("kinds"), "^Synced Healthy Succeeded");
        Assert.EndsWith("successfully synced (all tasks run) 0", synced);
        await UntilAsync(ShowWeb, "^one 2$");
        await RefreshAsync();
        Assert.Equal(synced, await RunAsync(Show("kinds")));
        Assert.StartsWith("Synced Degraded Succeeded", await RunAsync(Show("web")));
        Assert.Equal("one 2", await RunAsync(ShowWeb));

        await ReleaseWebAsync("two");
        await UntilAsync(ShowWeb, "^two 3$");
        await UntilAsync(Show("web"), "^Synced Healthy Succeeded");
        Assert.Equal(synced, await RunAsync(Show("kinds")));
    }

    [SlowFact]
    [Trait("Suite", "Long")]
    [Trait("Part", "gitops")]
    public async Task Argo_CD_deploys_an_App_and_shows_a_broken_version_while_the_old_one_runs()
    {
        const string ShowApp = "kubectl get apps.controlplane.dev shop -o jsonpath='{.status.phase} {.status.release}'";
        var argo = Environment.GetEnvironmentVariable("CONTROLPLANE_TEST_ARGOCD");
        Assert.SkipWhen(argo is null, "CONTROLPLANE_TEST_ARGOCD is not set");
        await StartAsync();
        await StartArgoAsync(argo);
        await RunAsync("git init -q repository");
        await CommitAsync("shop", AppOf("one"), "one");
        await ApplyAsync(ApplicationOf("shop"));
        await UntilAsync(Show("shop"), "^Synced Healthy Succeeded");
        Assert.Equal("Released 1", await RunAsync(ShowApp));

        await CommitAsync("shop", AppOf("broken"), "broken");
        var degraded = await UntilAsync(Show("shop"), "^Synced Degraded Succeeded");
        await RunAsync("$CLI app config set -a shop A=1");
        await RefreshAsync();
        Assert.Equal(degraded, await UntilAsync(Show("shop"), "^Synced Degraded"));
        Assert.Equal("Failed 2", await RunAsync(ShowApp));
        Assert.Matches("worker +1 +1 .*test one", await RunAsync("$CLI app status -a shop"));

        await CommitAsync("shop", AppOf("two"), "two");
        await UntilAsync(Show("shop"), "^Synced Healthy Succeeded");
        Assert.Equal("Released 3", await RunAsync(ShowApp));
        Assert.Equal("one broken two", await MigrationsAsync());
    }

    private static string Show(string application) => $"kubectl -n argocd get application {application} -o jsonpath='"
        + "{.status.sync.status} {.status.health.status} {.status.operationState.phase} "
        + "{.status.operationState.message} {.status.history[*].id}'";

    private static string DefinitionOf(string kind) => $$"""
        apiVersion: apiextensions.k8s.io/v1
        kind: CustomResourceDefinition
        metadata: {name: {{kind.ToLowerInvariant()}}s.argoproj.io}
        spec:
          group: argoproj.io
          scope: Namespaced
          names: {kind: {{kind}}, plural: {{kind.ToLowerInvariant()}}s}
          versions:
          - name: v1alpha1
            served: true
            storage: true
            schema: {openAPIV3Schema: {type: object, x-kubernetes-preserve-unknown-fields: true} }
        """;

    private string ApplicationOf(string name) => $$"""
        apiVersion: argoproj.io/v1alpha1
        kind: Application
        metadata: {name: {{name}}, namespace: argocd}
        spec:
          project: default
          source: {repoURL: 'file://{{Scratch["repository"]}}', path: {{name}}, targetRevision: HEAD}
          destination: {server: 'https://kubernetes.default.svc', namespace: default}
          syncPolicy: {automated: {selfHeal: true}, retry: {limit: 0} }
        """;

    private async Task StartArgoAsync(string argo)
    {
        await ApplyAsync($"{Settings}\n---\n{DefinitionOf("Application")}\n---\n{DefinitionOf("AppProject")}");
        await ApplyAsync(Project);
        var command = Regex.Match(Repository.Read(Guide), "kubectl -n argocd .*").Value;
        await RunAsync($"cd '{Repository.Root}'; {command}");

        var ports = Scratch.FreePorts(4);
        Variables["ARGOCD_FAKE_IN_CLUSTER"] = "true";
        Variables["ARGOCD_GPG_ENABLED"] = "false";
        Variables["ARGOCD_ASK_PASS_SOCK"] = Scratch["ask-pass.sock"];
        Variables["TMPDIR"] = Directory.CreateDirectory(Scratch["tmp"]).FullName;
        var shared = $"--redis 127.0.0.1:{ports[0]}";
        await LaunchAsync($"redis-server --bind 127.0.0.1 --port {ports[0]}", "Ready to accept");
        await LaunchAsync($"env ARGOCD_BINARY_NAME=argocd-repo-server {argo} {shared} --address 127.0.0.1 "
            + $"--port {ports[1]} --metrics-address 127.0.0.1 --metrics-port {ports[2]}", "listening on");
        await LaunchAsync($"env ARGOCD_BINARY_NAME=argocd-application-controller {argo} {shared} -n argocd "
            + $"--repo-server 127.0.0.1:{ports[1]} --metrics-port {ports[3]}", "is starting");
    }

    private async Task LaunchAsync(string command, string readyLine)
    {
        var program = BinaryProcess.Start("sh", Scratch.DirectoryPath, Variables, ["-c", $"exec {command}"]);
        _programs.Add(program);
        await program.WaitForLineAsync(readyLine);
    }

    private Task<string> ApplyAsync(string manifest)
    {
        Write("manifest.yaml", manifest);
        return RunAsync("kubectl apply -f manifest.yaml");
    }

    private Task ReleaseWebAsync(string version) => CommitAsync("web", WebOf(version), version);

    private async Task CommitAsync(string directory, string manifest, string version)
    {
        Write($"repository/{directory}/all.yaml", manifest);
        await RunAsync($"cd repository; git add .; git -c user.name=test -c user.email=a@test commit -qm {version}");
        if (version != "one") await RefreshAsync();
    }

    // The controller removes the annotation once it has compared the application again.
    private async Task RefreshAsync()
    {
        await RunAsync("kubectl -n argocd annotate applications --all argocd.argoproj.io/refresh=hard");
        await UntilAsync("kubectl -n argocd get applications -o yaml | grep -c 'refresh: hard'", "^0$");
    }
}
