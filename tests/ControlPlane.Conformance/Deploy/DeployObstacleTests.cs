namespace ControlPlane.Conformance.Deploy;

public sealed class DeployObstacleTests(ITestOutputHelper output) : IAsyncDisposable
{
    private readonly AppCluster _app = new(output);

    public ValueTask DisposeAsync() => _app.DisposeAsync();

    [SlowFact]
    public async Task A_build_needs_neither_the_registry_of_its_base_nor_the_node_of_its_cache()
    {
        _app.Registry.Add("library/busybox", BusyBoxImage.Build());
        await _app.StartAsync(nodeCount: 2);
        _app.Write("index.html", "");
        _app.Write("old.html", "old");
        _app.Write("Appfile.yaml", "build: {cache: 1Mi, command: 'busybox seq 500000 >$HOME/large'}");
        await _app.ShellAsync("kubectl cordon machine-1");
        Assert.Contains("MiB, and is emptied", await _app.DeployAsync());

        await _app.ShellAsync("kubectl uncordon machine-1; kubectl cordon machine-2; mv shop/old.html shop/new.html");
        _app.Registry.IsLimiting = true;
        Assert.Matches("(?s)base image of the current release.*429.*without a cache", await _app.DeployAsync());
        Assert.Equal("old", await _app.FetchAsync("/new.html"));
        Assert.Equal("404", await _app.FetchAsync("/old.html"));
        Assert.Contains("429", await _app.RunAsync(1, "deploy", "shop", "--from", "busybox:other"));
    }

    [SlowFact]
    public async Task A_one_off_line_a_500_a_400_and_a_quota_are_each_explained()
    {
        _app.Registry.Add("library/busybox", BusyBoxImage.Build());
        await _app.StartAsync();
        _app.Write("Procfile", "web: busybox httpd -f -p $PORT\ncustom: true");
        _app.Write("Appfile.yaml", "processes: {web: {health: false}}");
        await RespondWithAsync("500 Broken");
        Assert.Contains("custom exited with code 0, and is scaled to 0", await _app.DeployAsync());

        await _app.ShellAsync("rm shop/Appfile.yaml");
        await RespondWithAsync("400 Bad Request");
        Assert.Contains("probably rejects the host shop.test", await _app.DeployAsync());
        await RespondWithAsync("500 Broken");
        Assert.Contains("Rolled back", await _app.RunAsync(1, "deploy", "shop"));

        _app.Write("Appfile.yaml", "defaults: 0.5");
        await RespondWithAsync("200 OK");
        Assert.Contains("defaults has no effect", await _app.DeployAsync());

        _app.Write("api/db.php", "<?php");
        Assert.Contains("would serve the source of api/db.php", await _app.RunAsync(1, "deploy", "shop"));
        _app.Write(".dockerignore", "api");

        await _app.ShellAsync("kubectl create quota frozen --hard pods=0; printf '\\nrelease: true' >>shop/Procfile");
        Assert.Matches("release failed: .*quota.*frozen", await _app.RunAsync(1, "deploy", "shop", "--timeout", "8s"));
    }

    private Task<string> RespondWithAsync(string status)
    {
        _app.Write("cgi-bin/index.cgi", $"#!/bin/sh\nbusybox printf 'Status: {status}\\r\\n\\r\\n'");
        return _app.ShellAsync("chmod +x shop/cgi-bin/index.cgi");
    }
}
