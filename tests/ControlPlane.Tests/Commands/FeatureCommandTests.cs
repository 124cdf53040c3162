using System.Text.Json.Nodes;
using System.Text.RegularExpressions;
using ControlPlane.Api.Kinds.ConfigMaps;
using ControlPlane.Api.Kinds.Namespaces;
using ControlPlane.ApiServer.Administration;
using ControlPlane.Cli;
using ControlPlane.Commands.Membership;
using ControlPlane.Harness;
using ControlPlane.Platform;
using ControlPlane.Tests.InMemory;

namespace ControlPlane.Tests.Commands;

public sealed class FeatureCommandTests
{
    [Theory]
    [InlineData(3, "4 4 5", null)]
    [InlineData(4, "4 ? ?", null)]
    [InlineData(null, "5 5", null)]
    [InlineData(3, "3", "a release before 0.3 runs on s1; upgrade all servers")]
    [InlineData(3, "5 3 ? 3", "a release before 0.3 runs on s2, s4; upgrade all servers")]
    [InlineData(3, "5 5 ?", "the release of s3 is unknown; start or remove the servers that are down")]
    [InlineData(null, "5 ?", "the release of s2 is unknown; upgrade all servers, or use the controlplane binary")]
    public void A_release_is_supported_only_if_the_floor_or_every_server_proves_it(
        int? floor, string levels, string? problem)
    {
        var found = FeatureSupport.FindProblem(Servers(floor, levels), ProductRelease.V03);
        if (problem is null) Assert.Null(found);
        else Assert.StartsWith(problem, found);
    }

    [Fact]
    public void The_list_shows_a_switch_that_some_server_does_not_know_as_pending()
    {
        var data = new Dictionary<string, string> { ["ingress"] = "true", ["reclaim"] = "true" };
        var output = new StringWriter();
        var error = new StringWriter();
        FeatureCommand.Print(new(data), Servers(3, "5 3"), new Terminal(output, error, TextReader.Null));
        Assert.Matches("(?m)^ingress +enabled +0.2 ", output.ToString());
        Assert.Matches("(?m)^reclaim +pending +0.3 ", output.ToString());
        Assert.Matches("(?m)^device-plugins +disabled ", output.ToString());
        Assert.Contains("features of 0.3 are pending: a release before 0.3 runs on s2", error.ToString());
    }

    [Fact]
    public void The_list_only_warns_of_a_server_that_reports_no_level()
    {
        var data = new Dictionary<string, string> { ["reclaim"] = "true" };
        var output = new StringWriter();
        var error = new StringWriter();
        FeatureCommand.Print(new(data), Servers(null, "5 ?"), new Terminal(output, error, TextReader.Null));
        Assert.Matches("(?m)^reclaim +enabled +0.3 ", output.ToString());
        Assert.Contains("features of 0.3 may be pending: the release of s2 is unknown", error.ToString());
    }

    [Fact]
    public async Task A_release_enables_its_features_but_not_its_version_level_or_other_releases()
    {
        var api = ClusterWith(null);
        var output = await EnableAsync(api);
        string[] expected =
        [
            "device-plugins", "early-replacement", "health-check-ports", "reclaim", "runtime-classes",
            "tenant-isolation", "volume-quotas", "volume-scheduling",
        ];
        Assert.Equal(expected.ToDictionary(name => name, _ => "true"), Switches(api));
        Assert.Contains($"feature reclaim enabled\n  check: {ClusterFeature.Reclaim.Check}\n", output);
        Assert.Contains("run: controlplane feature enable 0.2\n", output);
        Assert.EndsWith("run: controlplane feature enable version-level-4\n", output);
    }

    [Fact]
    public async Task An_opt_out_and_other_keys_are_kept_and_a_second_run_writes_nothing()
    {
        var api = ClusterWith(new() { ["reclaim"] = "false", ["external-ip-ranges"] = "192.0.2.0/28" });
        Assert.Contains("feature reclaim stays disabled", await EnableAsync(api));
        Assert.Equal("false", Switches(api)["reclaim"]);
        Assert.Equal("192.0.2.0/28", Switches(api)["external-ip-ranges"]);
        Assert.Equal("true", Switches(api)["volume-quotas"]);

        var revision = api.Revision;
        var again = await EnableAsync(api);
        Assert.Equal(revision, api.Revision);
        Assert.Contains("feature volume-quotas is already enabled", again);
        Assert.DoesNotContain("check:", again);
    }

    [Fact]
    public async Task An_opt_out_between_the_read_and_the_write_is_kept()
    {
        var api = ClusterWith(new() { ["ingress"] = "true" });
        api.Reject = (_, key) =>
        {
            api.Patch(key, new() { ["data"] = new JsonObject { ["reclaim"] = "false" } });
            return null;
        };
        Assert.Contains("feature reclaim stays disabled", await EnableAsync(api));
        Assert.Equal("false", Switches(api)["reclaim"]);
    }

    [Fact]
    public async Task A_dry_run_prints_the_checks_and_writes_nothing()
    {
        var api = ClusterWith(null);
        Assert.Contains("feature reclaim would be enabled\n  check: ", await EnableAsync(api, isDryRun: true));
        Assert.Null(api.Find(ClusterFeature.Key));
    }

    [Fact]
    public void The_features_page_has_each_feature_with_its_release_and_its_check()
    {
        var page = Regex.Replace(Repository.Read("docs/releases.md"), @"\[(.*?)\]\(.*?\)", "$1");
        Assert.All(ClusterFeature.All, feature => Assert.Matches(
            $@"(?m)^\| `{feature.Name}` \| {feature.Release.Name} \| .+ \| {Regex.Escape(feature.Check)} \|$", page));
    }

    /// <param name="levels">The level of each server, or <c>?</c> if it has reported none.</param>
    private static MemberListing Servers(int? floor, string levels)
    {
        var members = levels.Split(' ').Select((level, index) => new ListedMember(
            $"s{index + 1}", "", "follower", "", ListedMember.Reachable,
            VersionLevel: level == "?" ? null : int.Parse(level)));
        return new([.. members], VersionFloor: floor);
    }

    private static TestApi ClusterWith(JsonObject? switches)
    {
        var api = new TestApi();
        api.Create(Namespace.Resource, new() { ["metadata"] = new JsonObject { ["name"] = "kube-system" } });
        if (switches is null) return api;
        var metadata = new JsonObject { ["namespace"] = "kube-system", ["name"] = ClusterFeature.Key.Name };
        api.Create(ConfigMap.Resource, new() { ["metadata"] = metadata, ["data"] = switches });
        return api;
    }

    private static Dictionary<string, string> Switches(TestApi api) =>
        api.Find(ClusterFeature.Key)!.As<ConfigMap>().Data!.ToDictionary();

    private static async Task<string> EnableAsync(TestApi api, bool isDryRun = false)
    {
        var output = new StringWriter();
        var releaseSwitch = ReleaseSwitch.All.Single(one => one.Release == ProductRelease.V03);
        await releaseSwitch.EnableAsync(
            api, isDryRun, new TerminalWriter(output), TestContext.Current.CancellationToken);
        return output.ToString();
    }
}
