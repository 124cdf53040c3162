using System.Text.RegularExpressions;

namespace ControlPlane.Conformance.Deploy;

public sealed class DeployedSecretsTests(ITestOutputHelper output) : IAsyncDisposable
{
    private readonly AppCluster _app = new(output);

    public ValueTask DisposeAsync() => _app.DisposeAsync();

    [SlowFact]
    public async Task Nothing_that_our_commands_write_as_a_secret_reaches_an_image()
    {
        var (postgres, redis) = DatabaseImages.AddTo(_app.Registry);
        _app.Registry.Add("library/busybox", BusyBoxImage.Build());
        await _app.StartAsync();
        _app.Write("index.html", "page");
        var databases = $$"""databases: {postgres: {version: {{postgres}} }, redis: {version: {{redis}} } }""";
        _app.Write("Appfile.yaml", databases);
        await _app.DeployAsync();
        await _app.ShellAsync("""
            cd shop; mkdir out
            "$CLI" app credential >out/a
            "$CLI" user add ann --role view -n default -o out/b
            "$CLI" keys kubeconfig out/c
            "$CLI" token create >out/d
            "$CLI" token create --role server >out/e 2>&1
            "$CLI" dashboard token >out/f
            "$CLI" backup keygen out/g
            "$CLI" snapshot save out/h
            "$CLI" app db export postgres out/i
            "$CLI" app db export redis out/j
            "$CLI" app config get >out/k
            "$CLI" app config get -o json >out/l
            "$CLI" init --data out/m
            """);

        var report = await _app.DeployAsync();
        Assert.Equal("404", await _app.FetchAsync("/out/a"));
        Assert.Contains("from controlplane: out/a, out/b", report);
        await AssertAbsentAsync();

        // The files are selected before the build, so this needs no Node.js.
        _app.Write(".dockerignore", "*.log");
        _app.Write("package.json", "{}");
        _app.Write("Procfile", "worker: sleep 1000");
        _app.Write("Appfile.yaml", $"{databases}\nfrom: busybox\nbuild: {{command: ''}}");
        Assert.Contains("Detected Node.js", await _app.DeployAsync());
        await AssertAbsentAsync();
        await AssertCredentialsAreSeparateAsync();

        async Task AssertAbsentAsync() =>
            Assert.Equal("out\n", await _app.ShellAsync("\"$CLI\" app run -a shop busybox find out </dev/null 2>log"));
    }

    private async Task AssertCredentialsAreSeparateAsync()
    {
        var issued = await _app.ShellAsync("""
            kubectl create namespace live
            "$CLI" app credential -a shop --promote-to live >both 2>log
            "$CLI" app credential -a shop -n live >one
            """);
        Assert.Contains("Pods in live must meet the Pod Security level baseline", issued);
        Assert.Contains("forbidden", await _app.RunAsync(1, "get", "secrets", "-n", "default", "--kubeconfig", "one"));
        Assert.Contains("forbidden", await _app.RunAsync(1, "app", "credential", "-a", "shop", "--kubeconfig", "one"));
        var id = Regex.Match(issued, @"--revoke (\w+)").Groups[1].Value;
        Assert.Contains(id, await _app.RunAsync(0, "app", "credential", "-a", "shop", "-n", "live", "--list"));
        await _app.RunAsync(0, "app", "credential", "-a", "shop", "-n", "live", "--revoke", id);
        Assert.Contains("revoked", await _app.RunAsync(1, "get", "secrets", "--kubeconfig", "one"));
        await _app.RunAsync(0, "get", "secrets", "-n", "live", "--kubeconfig", "both");

        // The binding of a credential of 0.4.
        var findings = await _app.ShellAsync("""
            kubectl create rolebinding controlplane:ci:live:old --clusterrole edit --serviceaccount live:old-ci
            kubectl label rolebinding controlplane:ci:live:old controlplane.dev/ci-credential=old
            "$CLI" doctor || true
            """);
        Assert.Equal("CI credential live/old-ci", Assert.Single(Regex.Matches(findings, @"CI credential \S+")).Value);
    }
}
