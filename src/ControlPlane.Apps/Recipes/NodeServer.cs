using System.Text.Json.Nodes;
using System.Text.RegularExpressions;
using ControlPlane.Api.Documents;

namespace ControlPlane.Apps.Recipes;

/// <summary>Tells a framework's development server from the way to run it in production.</summary>
internal static partial class NodeServer
{
    // The frameworks whose build writes a server, by a package that shows it.
    private static readonly (string Package, string Command)[] Servers =
    [
        ("next", "next start --hostname 0.0.0.0 --port $PORT"),
        ("nuxt", "node .output/server/index.mjs"),
        ("@astrojs/node", "HOST=0.0.0.0 node dist/server/entry.mjs"),
        ("@sveltejs/adapter-node", "node build"),
    ];

    /// <summary>Returns the <c>start</c> script if it runs a development server, and otherwise null.</summary>
    /// <param name="isAlone">Whether the script starts nothing else, so that the build's result can replace it.</param>
    public static string? FindDevelopmentServer(JsonNode? package, out bool isAlone)
    {
        var script = OtherScript().Replace(package.Text("scripts", "start"),
            call => package.TextOrNull("scripts", call.Groups[1].Value) ?? call.Value);
        isAlone = !SeveralPrograms().IsMatch(script);
        return DevelopmentServer().IsMatch(script) ? script : null;
    }

    /// <summary>Returns the command that runs the build's server, or null if the build writes only files.</summary>
    public static string? OfBuild(JsonNode? package) =>
        Servers.FirstOrDefault(server => DependsOn(package, server.Package)).Command;

    public static bool DependsOn(JsonNode? package, string name) =>
        (package.At("dependencies", name) ?? package.At("devDependencies", name)) is not null;

    [GeneratedRegex(@"\b(?:npm|pnpm|yarn)(?: run | |:)([\w:-]+)")]
    private static partial Regex OtherScript();

    [GeneratedRegex(@"\b(concurrently|npm-run-all|run-p)\b|[^&>]&[^&]")]
    private static partial Regex SeveralPrograms();

    [GeneratedRegex("""
        (^|[\s"';&])(
          (react-scripts|craco|react-app-rewired|docusaurus)(\ --\S+)*\ start
          | (astro|vite|vitepress)\ (dev|serve|preview) | (next|nuxt|nuxi|remix|react-router)\ dev | gatsby\ develop
          | (ng|vue-cli-service|webpack|ember)\ serve | webpack-dev-server | eleventy\ --serve
          | (vite|next|nuxt)(?!\ +[a-z]) | parcel(?!\ +build)
        )($|[\s"';&])
        """, RegexOptions.IgnorePatternWhitespace)]
    private static partial Regex DevelopmentServer();
}
