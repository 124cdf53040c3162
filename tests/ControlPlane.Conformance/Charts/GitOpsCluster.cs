using System.Text.Json.Nodes;
using System.Text.RegularExpressions;
using ControlPlane.Conformance.Deploy;
using ControlPlane.Conformance.Differential;
using ControlPlane.Conformance.Machines;
using ControlPlane.Harness;
using ControlPlane.Harness.Images;

namespace ControlPlane.Conformance.Charts;

/// <summary>Two nodes with backups and images, for the tests of deploy tools with our kinds.</summary>
public abstract class GitOpsCluster(ITestOutputHelper output) : IAsyncDisposable
{
    protected const string Guide = "docs/guides/gitops.md";

    /// <summary>Prints the versions of the pods of <see cref="WebOf"/>, and its revision.</summary>
    protected const string ShowWeb =
        "kubectl get pods -l app=web -o jsonpath='{.items[*].spec.containers[0].args[0]} '; "
        + @"kubectl get deployment web -o jsonpath='{.metadata.annotations.deployment\.kubernetes\.io/revision}'";

    private readonly MachinePool _pool = new() { NodeGracePeriod = "300s" };

    /// <summary>The text of <c>own-kinds.yaml</c>.</summary>
    protected string Examples { get; private set; } = "";

    protected int PostgresVersion { get; private set; }

    private string Psql => $"/usr/lib/postgresql/{PostgresVersion}/bin/psql";

    private protected Scratch Scratch => _pool.Scratch;

    protected Dictionary<string, string> Variables { get; } = [];

    public virtual async ValueTask DisposeAsync()
    {
        await _pool.DisposeAsync();
        GC.SuppressFinalize(this);
    }

    /// <param name="version">The pod gets ready unless it is <c>broken</c>.</param>
    protected static string WebOf(string version) => $$"""
        apiVersion: apps/v1
        kind: Deployment
        metadata: {name: web, annotations: {controlplane.dev/rollback-on-failure: "true"} }
        spec:
          progressDeadlineSeconds: 30
          selector: {matchLabels: {app: web} }
          template:
            metadata: {labels: {app: web} }
            spec:
              terminationGracePeriodSeconds: 1
              containers:
              - name: web
                image: busybox
                command: [sh, -c, 'sleep 9999']
                args: [{{version}}]
                readinessProbe: {periodSeconds: 2, exec: {command: [sh, -c, 'test {{version}} != broken']} }
        """;

    /// <summary>Each migration adds a row with its version to the table <c>runs</c>.</summary>
    /// <param name="version">The worker exits if it is <c>broken</c>.</param>
    protected string AppOf(string version) => $$"""
        apiVersion: controlplane.dev/v1
        kind: App
        metadata: {name: shop}
        spec:
          image: postgres:{{PostgresVersion}}
          processes:
            worker: trap exit TERM; test {{version}} != broken || exit 3; busybox sleep 9999 & wait
            release: >-
              {{Psql}} "$DATABASE_URL" -c 'create table if not exists runs (name text)'
              -c "insert into runs values ('{{version}}')"
          settings:
            databases: {postgres: {version: {{PostgresVersion}}, cpu: "0.01"} }
        """;

    protected Task<string> MigrationsAsync() =>
        RunAsync("echo 'table runs' | $CLI app db shell postgres -a shop -- -At | xargs");

    protected async Task StartAsync()
    {
        var kubectl = KubernetesTools.Require("kubectl");
        var tools = Path.GetDirectoryName(kubectl);
        (PostgresVersion, _) = DatabaseImages.AddTo(_pool.Registry);
        _pool.Registry.Add("library/busybox", BusyBoxImage.Build());
        var program = new JsonObject { ["Env"] = new JsonArray($"PATH={tools}") };

        // The shell brings the dynamic loader, which ldd does not list for kubectl.
        _pool.Registry.Add("library/kubectl", TestImage.Of(program, [TestImage.Binaries("sh", kubectl)]));
        await _pool.StartAsync("usual", "usual");
        Examples = Repository.Read("tests/ControlPlane.Conformance/Charts/own-kinds.yaml")
            .Replace("VERSION", $"{PostgresVersion}");
        Variables["KUBECONFIG"] = _pool.KubeConfig;
        Variables["HOME"] = Scratch.DirectoryPath;
        Variables["CLI"] = BinaryProcess.BinaryPath;
        Variables["PATH"] = $"{tools}:{Environment.GetEnvironmentVariable("PATH")}";
        await RunAsync("mkdir backups; $CLI backup setup $PWD/backups --recipient $($CLI backup keygen backup.key)");
    }

    protected void Write(string path, string text)
    {
        Directory.CreateDirectory(Path.GetDirectoryName(Scratch[path])!);
        File.WriteAllText(Scratch[path], text);
    }

    protected async Task<string> RunAsync(string script, bool succeeds = true)
    {
        var result = await BinaryProcess.RunAsync("sh", Scratch.DirectoryPath, Variables, ["-ec", script]);
        output.WriteLine($"{DateTime.UtcNow:mm:ss} {script}: {result}");
        Assert.Equal(succeeds, result.ExitCode == 0);
        return (result.Output + result.Error).Trim();
    }

    protected Task<string> UntilAsync(string script, string pattern) => Eventually.BecomesAsync(
        () => RunAsync($"sleep 2; set +e; {script}; true"), text => Regex.IsMatch(text, pattern));
}
