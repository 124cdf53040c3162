using System.Text.Json.Nodes;
using System.Text.RegularExpressions;
using ControlPlane.Api.Kinds;
using ControlPlane.Dashboard.Components;
using ControlPlane.Dashboard.Pages;
using ControlPlane.Harness;
using Microsoft.AspNetCore.Components;
using Microsoft.AspNetCore.Components.Web;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging.Abstractions;

namespace ControlPlane.Tests.Dashboard;

/// <summary>The libraries that the build restores from npm. The fast tests also pass in a build without them.</summary>
public sealed class BrowserLibraryTests
{
    private const string Project = "src/ControlPlane.Dashboard";

    // Restores into a scratch directory. Its PATH has neither Node.js nor npm until the script adds them to bin.
    private const string Prelude = """
        mkdir bin; ln -s "$(command -v sh)" "$(realpath "$(command -v dotnet)")" bin
        restore() {
          PATH=$PWD/bin dotnet msbuild "$0" -t:RestoreLibraries -nologo -nodeReuse:false -terminalLogger:off \
            "-p:BaseIntermediateOutputPath=$PWD/obj/" "$@"
        }
        """;

    [Fact]
    public void The_lock_file_pins_each_package_by_its_hash_and_names_no_registry()
    {
        var packages = JsonNode.Parse(Repository.Read($"{Project}/Libraries/package-lock.json"))!["packages"]!;
        Assert.All(packages.AsObject().Where(package => package.Key != ""), package =>
        {
            Assert.StartsWith("sha512-", (string?)package.Value!["integrity"]);
            Assert.Null(package.Value["resolved"]);
        });
    }

    [Fact]
    public void A_build_has_all_libraries_with_their_licenses_or_none()
    {
        var names = Regex.Matches(Repository.Read($"{Project}/Libraries/restore.mjs"), "(?m)^  '(.+?)': ")
            .Select(match => match.Groups[1].Value).ToList();
        Assert.Equal(4, names.Count(name => name.EndsWith("-LICENSE.txt", StringComparison.Ordinal)));
        Assert.All(names, name =>
        {
            using var content = EmbeddedAssets.Open($"tools/{name}");
            Assert.Equal(EmbeddedAssets.HasLibraries, content is { Length: > 0 });
        });
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task A_page_either_loads_the_libraries_or_states_what_it_lacks(bool hasLibraries)
    {
        await using var services = new ServiceCollection().BuildServiceProvider();
        await using var renderer = new HtmlRenderer(services, NullLoggerFactory.Instance);
        var parameters = ParameterView.FromDictionary(new Dictionary<string, object?>
        {
            [nameof(Shell.View)] = PageView.Find("/", KindTable.Served),
            [nameof(Shell.HasLibraries)] = hasLibraries,
        });
        var page = await renderer.Dispatcher.InvokeAsync(
            async () => (await renderer.RenderComponentAsync<Shell>(parameters)).ToHtmlString());

        Assert.Equal(hasLibraries, page.Contains("signalr.min.js"));
        Assert.Equal(hasLibraries, page.Contains("uPlot.min.css"));
        Assert.Equal(!hasLibraries, page.Contains("built without npm"));
    }

    [Fact(Explicit = true)]
    public async Task Without_npm_a_build_warns_once_a_release_fails_and_a_later_build_restores()
    {
        using var scratch = new Scratch();
        // This npm creates the files that restore.mjs lists.
        const string Steps = """
            restore
            restore -p:VersionSuffix= || echo "release failed"
            ln -s "$(command -v node)" "$(command -v install)" bin
            restore -p:_IsPublishing=true || echo "publish failed"
            { echo '#!/bin/sh'; echo "echo \"\$*\" >>'$PWD/calls'"
              grep -o "node_modules/[^']*" "$0/Libraries/restore.mjs" | sed 's,^,install -D package.json ,'; } >bin/npm
            chmod +x bin/npm
            restore -p:_IsPublishing=true & other=$!
            restore -p:_IsPublishing=true
            wait $other
            rm bin/npm
            restore -p:_IsPublishing=true
            """;
        var result = await BinaryProcess.RunAsync("bash", scratch.DirectoryPath, null,
            ["-ec", $"{Prelude}\n{Steps}", Path.Combine(Repository.Root, Project)]);

        Assert.True(result.ExitCode == 0, $"{result}");
        Assert.Collection(result.Output.Trim().Split('\n'),
            line => Assert.Matches("warning CP1001: .*Node.js is not on the PATH", line),
            line => Assert.Contains("error CP1001", line),
            line => Assert.Equal("release failed", line),
            line => Assert.Matches("error CP1001: .*npm ci failed", line),
            line => Assert.Equal("publish failed", line));
        Assert.StartsWith("ci --ignore-scripts", File.ReadAllText(scratch["calls"]));
        var restored = Assert.Single(Directory.GetDirectories(scratch["obj/libraries"]));
        Assert.True(File.Exists(Path.Combine(restored, "xterm.mjs")));
    }
}
