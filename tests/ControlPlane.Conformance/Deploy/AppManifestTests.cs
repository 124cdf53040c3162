using ControlPlane.Harness;

namespace ControlPlane.Conformance.Deploy;

public sealed class AppManifestTests(ITestOutputHelper output) : IAsyncDisposable
{
    private readonly AppCluster _app = new(output);

    public ValueTask DisposeAsync() => _app.DisposeAsync();

    [SlowFact]
    public async Task A_printed_App_is_released_survives_a_broken_spec_and_resumes_after_its_deletion()
    {
        _app.Registry.Add("library/busybox", BusyBoxImage.Build());
        await _app.StartAsync();
        _app.Write("Appfile.yaml", "{from: busybox, hosts: [shop.test], processes: {web: {drain: 1s}}}");
        _app.Write("Procfile", "web: echo $COLOR >index.html; exec busybox httpd -f -p $PORT");
        await _app.RunAsync(0, "app", "config", "set", "-a", "shop", "COLOR=red");
        await _app.ShellAsync("$CLI deploy shop --manifest >shop.yaml");
        Assert.Contains("No resources", await _app.RunAsync(0, "get", "apps"));

        await _app.RunAsync(0, "apply", "-f", "shop.yaml", "--wait", TestTimeout.Flag);
        await ServesAsync("red");

        await _app.ShellAsync("sed 's/exec busybox httpd/exit 3;/' shop.yaml >broken.yaml");
        Assert.Contains("exited with code 3", await _app.RunAsync(1, "apply", "-f", "broken.yaml", "--wait"));
        await _app.RunAsync(0, "app", "config", "set", "-a", "shop", "COLOR=blue");
        await ServesAsync("blue");
        Assert.Matches("shop +Failed +v2", await _app.RunAsync(0, "get", "apps"));

        await _app.RunAsync(0, "delete", "app/shop");
        await _app.RunAsync(0, "apply", "-f", "shop.yaml", "--wait", TestTimeout.Flag);
        await ServesAsync("blue");
    }

    // The proxy starts with the first Ingress.
    private Task ServesAsync(string page) => Eventually.BecomesAsync(async () =>
    {
        try
        {
            return await _app.FetchAsync("/");
        }
        catch (HttpRequestException refused)
        {
            return refused.Message;
        }
    }, text => text == $"{page}\n");
}
