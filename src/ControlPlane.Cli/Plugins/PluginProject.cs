namespace ControlPlane.Cli.Plugins;

/// <summary>Scaffolds a plug-in as a project with a test project.</summary>
internal static class PluginProject
{
    /// <summary>The version that this repository's own tests use.</summary>
    public const string XunitVersion = "4.0.4";

    private const string EntryPoint = "return await Plugin.RunAsync(args);";

    private const string FrameworkTest = """
        using Xunit;

        public sealed class RendersTests
        {
            [Fact]
            public void Nodes_with_the_scene_are_filled_first()
            {
                var render = new Render
                {
                    Metadata = new() { Namespace = "default", Name = "film", Uid = "1" },
                    Spec = new(Frames: 3, Scene: "intro"),
                };
                var world = World.Of(render);
                world = world.After(new Renders().Reconcile(render, world))
                    .WithOffer(render, "cold", count: 3)
                    .WithOffer(render, "warm", count: 2, new Dictionary<string, string> { ["scene"] = "intro" });

                world = world.After(new Renders().Reconcile(render, world));

                Assert.Equal(["warm", "warm", "cold"], world.All<Pod>().Select(pod => pod.Spec.NodeName));
            }
        }
        """;

    private static string UnpackTarget => $"""
          <PropertyGroup>
            <PluginCache>$(NUGET_PACKAGES)</PluginCache>
            <PluginCache Condition="'$(PluginCache)' == ''">$(HOME)/.nuget/packages</PluginCache>
          </PropertyGroup>
          <!-- The package is inside the controlplane binary, so a fresh clone unpacks it before the restore. -->
          <Target Name="UnpackPluginPackage" BeforeTargets="CollectPackageReferences"
                  Condition="!Exists('$(PluginCache)/controlplane.plugin/{PluginPackage.DirectoryName}')">
            <Exec Command="controlplane plugin unpack" ContinueOnError="true" />
          </Target>
        """;

    /// <summary>Returns the content of each file by its relative path.</summary>
    public static Dictionary<string, string> FilesFor(PluginTemplate template)
    {
        var name = template.Name;
        var kind = template.Kind;
        var reconciler = template.Reconciler;
        var code = template.Render();
        return new()
        {
            [$"{name}.slnx"] = $"""
                <Solution>
                  <Project Path="src/{name}.csproj" />
                  <Project Path="tests/{name}.Tests.csproj" />
                </Solution>
                """,
            ["global.json"] = """{ "test": { "runner": "Microsoft.Testing.Platform" } }""",
            [".gitignore"] = "bin/\nobj/",
            [$"src/{name}.csproj"] = ProjectFile().Replace("</Project>", $"{UnpackTarget}\n</Project>"),
            ["src/Program.cs"] = EntryPoint,
            [$"src/{reconciler}.cs"] =
                code[(code.IndexOf(EntryPoint, StringComparison.Ordinal) + EntryPoint.Length)..].Trim(),
            [$"tests/{name}.Tests.csproj"] = ProjectFile(
                $"""<PackageReference Include="xunit.v3" Version="{XunitVersion}" />""",
                $"""<ProjectReference Include="../src/{name}.csproj" />"""),
            [$"tests/{reconciler}Tests.cs"] = template.IsFramework ? FrameworkTest : $$"""
                using Xunit;

                public sealed class {{reconciler}}Tests
                {
                    [Fact]
                    public void The_page_contains_the_text()
                    {
                        var site = new {{kind}}
                        {
                            Metadata = new() { Namespace = "default", Name = "hello", Uid = "1" },
                            Spec = new("Hello"),
                        };
                        var world = World.Of(site);

                        world = world.After(new {{reconciler}}().Reconcile(site, world));

                        Assert.Equal("<h1>Hello</h1>", world.Get<ConfigMap>("default", "hello")!.Data!["index.html"]);
                    }
                }
                """,
        };
    }

    private static string ProjectFile(params string[] references) => $"""
        <Project Sdk="Microsoft.NET.Sdk">
          <PropertyGroup>
            <OutputType>Exe</OutputType>
            <TargetFramework>net11.0</TargetFramework>
            <Nullable>enable</Nullable>
            <ImplicitUsings>enable</ImplicitUsings>
            <NuGetAudit>false</NuGetAudit>
          </PropertyGroup>
          <ItemGroup>
            <PackageReference Include="{PluginPackage.Id}" Version="{PluginPackage.Version}" />
        {string.Concat(references.Select(reference => $"    {reference}\n"))}  </ItemGroup>
        </Project>
        """;
}
