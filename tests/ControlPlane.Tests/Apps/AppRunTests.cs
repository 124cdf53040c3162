using System.Text.Json.Nodes;
using ControlPlane.Apps.Settings;
using ControlPlane.Apps.Versions;
using ControlPlane.Cli.Apps.Operations;

namespace ControlPlane.Tests.Apps;

public sealed class AppRunTests
{
    [Theory]
    [InlineData("tidy", "/data")]
    [InlineData("ls", "/scratch")]
    public void A_schedule_that_is_run_now_has_its_own_volumes(string command, string mountPath)
    {
        var settings = JsonNode.Parse("""
            {"schedules": {"tidy": {"schedule": "@daily", "command": "rm /data/*"}},
             "processes": {"tidy": {"volumes": {"data": {"path": "/data"}}},
               "run": {"volumes": {"scratch": {"path": "/scratch"}}}}}
            """)!.AsObject();
        var processes = new Dictionary<string, string> { [Procfile.Web] = "serve" };
        var app = new AppVersion("shop", "default", "shop:1", processes, 80) { Settings = new(settings) };
        var container = Assert.Single(AppRun.PodFor(app, [command]).Items("spec", "containers"));
        Assert.Equal([mountPath], container.Items("volumeMounts").Select(mount => mount.Text("mountPath")));
    }
}
