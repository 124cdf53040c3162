using System.Net;
using System.Text.Json.Nodes;
using System.Text.RegularExpressions;
using ControlPlane.Api.Kinds.Secrets;
using ControlPlane.ApiServer.Authentication;
using ControlPlane.Client.Yaml;
using ControlPlane.Dashboard.Components;
using ControlPlane.Dashboard.Live;
using ControlPlane.Tests.Controllers.Scheduling;

namespace ControlPlane.Tests.Dashboard;

// A colleague acts between a preview and its confirmation.
public sealed partial class DashboardPermissionTests
{
    [Theory]
    [InlineData("Deployment", "pause", "{'spec':{'paused':true}}")]
    [InlineData("Deployment", "restart", "{'spec':{'paused':true}}")]
    [InlineData("Deployment", "scale", "{'spec':{'replicas':7}}")]
    [InlineData("Node", "cordon", "{'spec':{'unschedulable':true}}")]
    [InlineData("Deployment", "restart", null)]
    [InlineData("Deployment", "delete", null)]
    [InlineData("Node", "drain", null)]
    public async Task A_confirmation_writes_nothing_after_a_change_or_for_a_new_object(
        string kind, string action, string? change)
    {
        var space = await server.NewNamespaceAsync();
        var item = await CreateAsync(kind, space, $"of-{space}");
        using var browser = LogIn("root", Caller.Masters);
        var page = await ReadPageAsync(browser, ObjectAddresses.Of(item.Key), "data-shown");
        var button = $@"(?s)data-do=\W*(?:u0022)?{action}\b.*?data-shown=.*?([0-9a-f]{{16}})\W";
        var shown = Regex.Match(page, button).Groups[1].Value;
        Assert.NotEmpty(shown);

        if (change is null) await server.Host.Client.DeleteAsync(item.Key, new(DeletePropagation.Background), default);
        else await server.Host.Client.MergePatchAsync(item.Key, Given.Parse(change), default);
        var theirs = change is null ? await CreateAsync(kind, space, item.Name) : await CurrentAsync(item);

        var text = await ActAsync(browser, item, new() { ["do"] = action, ["shown"] = shown, ["number"] = 2 });
        Assert.Contains("Nothing was written", text);
        Assert.Equal(theirs.ResourceVersion, (await CurrentAsync(item)).ResourceVersion);
    }

    [Fact]
    public async Task An_edit_of_a_secret_shows_that_a_value_changes_and_never_the_value()
    {
        var space = await server.NewNamespaceAsync();
        using var browser = LogIn("root", Caller.Masters);
        const string Yaml = "{apiVersion: v1, kind: Secret, metadata: {name: s}, stringData: {a: old, b: old}}";
        await ApplyAsync(browser, "apply", space, Yaml);
        var item = await server.Host.Client.GetAsync(new(Secret.Resource, space, "s"), default);
        var before = YamlDocuments.Write(DisplayDocument.Of(item));
        JsonObject Edit(string line, bool isTrial) => new()
        {
            ["do"] = "edit",
            ["isTrial"] = isTrial,
            ["before"] = before,
            ["after"] = before.Replace($"{line[0]}: (not shown)", line),
        };
        await server.Host.Client.MergePatchAsync(item.Key, Given.Parse("{'data':{'b':'dGhlaXJz'}}"), default);

        Assert.Contains("a: (a new value, not shown)", await ActAsync(browser, item, Edit("a: bWluZQ==", true)));
        Assert.Contains("data.b also changed", await ActAsync(browser, item, Edit("b: bWluZQ==", false)));
        var misspelled = Edit("a: bWluZQ==", true);
        misspelled["after"] = $"{misspelled.Text("after")}wrong: 1\n";
        var mistake = await ActAsync(browser, item, misspelled);
        var applied = (await ApplyAsync(browser, "preview", space, Yaml.Replace("stringData", "wrong"))).ToString();
        Assert.All([mistake, applied], error => Assert.Matches("unknown field.*wrong", error));
        Assert.DoesNotMatch("bWluZQ|dGhlaXJz|old|b2xk", mistake + applied);
        Assert.Contains("Done: Edit", await ActAsync(browser, item, Edit("a: bWluZQ==", false)));
        var data = (await CurrentAsync(item)).ToDocument().Object("data");
        Assert.Equal(("bWluZQ==", "dGhlaXJz"), (data.Text("a"), data.Text("b")));
    }

    [Fact]
    public async Task Apply_returns_a_new_preview_if_the_confirmed_one_is_outdated()
    {
        var space = await server.NewNamespaceAsync();
        using var browser = LogIn("root", Caller.Masters);
        static string Map(string value) =>
            $"{{apiVersion: v1, kind: ConfigMap, metadata: {{name: m}}, data: {{a: {value}}}}}";
        var shown = (await ApplyAsync(browser, "preview", space, Map("mine"))).Text("shown");
        await ApplyAsync(browser, "apply", space, Map("theirs"));

        using var unconfirmed = await PostAsync(browser, "apply", space, Map("mine"));
        Assert.Equal(HttpStatusCode.BadRequest, unconfirmed.StatusCode);
        var again = await ApplyAsync(browser, $"apply&shown={shown}", space, Map("mine"));
        Assert.Contains("-   a: theirs", again.Items("objects").Single().Text("diff"));
        Assert.Equal(["unchanged"], Outcomes(await ApplyAsync(browser, "preview", space, Map("theirs"))));

        var applied = await ApplyAsync(browser, $"apply&shown={again.Text("shown")}", space, Map("mine"));
        Assert.Null(applied.TextOrNull("shown"));
        Assert.Equal(["unchanged"], Outcomes(await ApplyAsync(browser, "preview", space, Map("mine"))));
        Assert.Equal("root", await browser.GetStringAsync("/user"));
    }

    private async Task<ResourceObject> CurrentAsync(ResourceObject item) =>
        await server.Host.Client.GetAsync(item.Key, default);

    private static async Task<string> ActAsync(HttpClient browser, ResourceObject item, JsonObject request)
    {
        using var response = await browser.PostAsync(
            $"/do?at={ObjectAddresses.Of(item.Key)}", new StringContent(request.ToJsonString()));
        var body = await response.Content.ReadAsStringAsync();
        return response.StatusCode == HttpStatusCode.OK ? JsonNode.Parse(body).Text("text") : body;
    }
}
