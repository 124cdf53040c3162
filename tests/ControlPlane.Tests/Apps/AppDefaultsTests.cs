using System.Text.Json.Nodes;
using System.Text.RegularExpressions;
using ControlPlane.Api.Documents;
using ControlPlane.Api.Kinds;
using ControlPlane.Api.Kinds.Deployments;
using ControlPlane.Apps.Following;
using ControlPlane.Apps.Releases;
using ControlPlane.Apps.Rollouts;
using ControlPlane.Apps.Settings;
using ControlPlane.Apps.Versions;
using ControlPlane.Harness;
using ControlPlane.Platform;
using ControlPlane.Tests.Controllers;
using ControlPlane.Tests.InMemory;

namespace ControlPlane.Tests.Apps;

public sealed class AppDefaultsTests
{
    private static readonly AppVersion Shop =
        new("shop", "ns", "image", new Dictionary<string, string> { ["web"] = "serve", ["worker"] = "work" }, 8080);

    private static CancellationToken Stop => TestContext.Current.CancellationToken;

    [Theory]
    [InlineData(true, true, null, "")]
    [InlineData(false, null, null, "0.3")]
    [InlineData(false, false, null, "0.3 0.4")]
    [InlineData(false, false, "0.5", "0.3 0.4 0.5")]
    [InlineData(false, null, "0.5", "0.3 0.5")]
    [InlineData(true, false, null, "0.4")]
    [InlineData(false, false, "9.9", "0.3 0.4 0.5.* 9.9")]
    public void Markers_are_decoded_independently_and_written_back(
        bool adopted, bool? legacy, string? flag, string rows)
    {
        var stored = new JsonObject { ["adopted"] = adopted, ["legacyDefaults"] = legacy };
        stored.ObjectOrNew("flags")["controlplane.dev/deploy-defaults"] = flag;
        var defaults = DefaultsMarkers.OfRelease(stored);
        Assert.Matches($"^{rows}$", string.Join(' ', defaults.Rows.Select(row => row.Release)));

        var written = new AppRelease(1, Shop.WithDefaults(defaults), "", "").ToJson();
        Assert.Equal(adopted, written.Flag("adopted"));
        Assert.Equal(legacy ?? true, written.Flag("legacyDefaults"));
        Assert.Equal(flag, written.TextOrNull("flags", DefaultsMarkers.Flag));
    }

    [Theory]
    [InlineData("web")]
    [InlineData("worker")]
    public void An_app_of_any_age_can_get_the_pods_of_a_new_app(string process)
    {
        var expected = Shop.DeploymentOf(process, null);
        for (var count = 0; count < DefaultsTable.Rows.Count; count++)
        {
            var old = DefaultsTable.Combine(DefaultsTable.Rows.Take(count));
            var existing = Shop.WithDefaults(old).DeploymentOf(process, null);
            var adopted = (Shop with { PreviousDefaults = old }).DeploymentOf(process, existing);
            Assert.True(JsonNode.DeepEquals(expected["spec"], adopted["spec"]), adopted.ToJsonString());
            Assert.Equal(StopsFirst(expected), StopsFirst(adopted));
        }
    }

    [Fact]
    public async Task A_stored_app_adopts_the_newest_defaults_and_a_rollback_leaves_them()
    {
        var stage = new ControllerStage(TimeProvider.System);
        foreach (var item in JsonNode.Parse(Repository.Read("tests/ControlPlane.Tests/Apps/app-of-0.3.json")).Items())
        {
            item.Metadata()["namespace"] = "ns";
            var kind = KindTable.Served.All.First(one => one.Kind.Kind == item.Text("kind"));
            stage.Api.Create(kind, item.DeepClone().AsObject());
        }

        var client = new FaultInjectingClient(stage.Api) { AfterWrite = _ => stage.Run("wait 0") };
        var store = new AppStore(client, "ns", "shop");
        var output = new StringWriter();
        var writer = new TerminalWriter(output);
        var releaser = new AppReleaser(new ReleaseContext(store, null!, "", writer, writer, TimeSpan.FromSeconds(20)));
        var next = (await store.CurrentAsync(Stop)).Version.WithDefaults(DefaultsTable.Newest);
        string[] signs =
            ["\"PORT\"", "\"enableServiceLinks\":false", "\"seconds\":30", StopFirst.Annotation];

        await releaser.ReleaseAsync(() => Task.FromResult(new ReleaseRequest(next, [], "", Migrates: false)), Stop);
        Assert.StartsWith("Adopting the defaults of 0.4:\n  Processes get no variables", output.ToString());
        Assert.Equal(DefaultsTable.Rows, (await store.CurrentAsync(Stop)).Version.Defaults.Rows);
        Assert.All(signs, sign => Assert.Contains(sign, Deployments()));

        await releaser.RollBackAsync(null, Stop);
        Assert.Contains("Leaving the defaults of 0.5", output.ToString());
        Assert.All(signs, sign => Assert.DoesNotContain(sign, Deployments()));

        string Deployments() =>
            string.Concat(stage.Api.All(Deployment.Resource).Select(one => one.ToDocument().ToJsonString()));
    }

    [Fact]
    public void After_a_failed_adoption_workers_overlap_again()
    {
        var old = Shop.WithDefaults(DefaultsTable.Find("0.3")!);
        var failed = Shop with { PreviousDefaults = old.Defaults };
        var worker = failed.DeploymentOf("worker", old.DeploymentOf("worker", null));
        Assert.False(StopsFirst(old.DeploymentOf("worker", worker)));
    }

    [Theory]
    [InlineData("9.9")]
    [InlineData("0.10")]
    [InlineData("\"0.5.0\"")]
    [InlineData("\"latest\"")]
    [InlineData("[0.5]")]
    public void An_unknown_row_is_rejected_with_the_known_ones(string value)
    {
        var file = new JsonObject { ["defaults"] = JsonNode.Parse(value) };
        var error = Assert.Throws<UserException>(() => AppSettings.Validate(file, []));
        Assert.StartsWith($"Appfile.yaml: defaults is {value}; it must be one of 0.3, 0.4, 0.5", error.Message);
    }

    [Fact]
    public void The_manual_lists_every_change()
    {
        var page = Repository.Read("docs/releases.md");
        var lines = DefaultsTable.Rows.SelectMany(row => row.Changes, (row, change) => $"| {row.Release} | {change} |");
        Assert.All(lines, line => Assert.Contains(line, page));
    }

    [Fact]
    public void Only_the_table_and_the_decoder_name_a_release()
    {
        var files = Repository.Files("src/ControlPlane.Apps", ".cs")
            .Where(path => Path.GetFileName(path) is not ("DefaultsTable.cs" or "DefaultsMarkers.cs")).ToList();
        Assert.NotEmpty(files);
        Assert.All(files, path => Assert.DoesNotMatch(
            @"V0\d|Legacy|""0\.\d+""|[dD]efaults\.Rows", Regex.Replace(Repository.Read(path), "//.*", "")));
    }

    private static bool StopsFirst(JsonObject deployment) =>
        deployment.Text("metadata", "annotations", StopFirst.Annotation) == "true";
}
