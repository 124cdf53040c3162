using System.Text.Json.Nodes;
using System.Text.RegularExpressions;

namespace ControlPlane.Builds.Recipes;

/// <summary>Tells a framework's development server from the way to run it in production.</summary>
internal static partial class NodeServer
{
    private const int ScriptDepthMax = 8;

    // The frameworks whose build writes a server, by a package that shows it.
    private static readonly (string Package, string Command)[] Servers =
    [
        ("next", "next start --hostname 0.0.0.0 --port $PORT"),
        ("nuxt", "node .output/server/index.mjs"),
        ("@astrojs/node", "HOST=0.0.0.0 node dist/server/entry.mjs"),
        ("@sveltejs/adapter-node", "node build"),
    ];

    private static readonly string[] ServerFrameworks =
    [
        "@sveltejs/kit", "@astrojs/vercel", "@astrojs/netlify", "@astrojs/cloudflare", "@angular/ssr", "@nestjs/core",
        "@remix-run/serve", "@remix-run/cloudflare", "@react-router/serve", "@solidjs/start", "@tanstack/react-start",
    ];

    /// <summary>Returns the <c>start</c> script if it runs a development server, and otherwise null.</summary>
    /// <param name="isAlone">Whether the script starts nothing else, so that the build's result can replace it.</param>
    public static string? FindDevelopmentServer(JsonNode? package, out bool isAlone)
    {
        var script = ExpandScripts(package, package.Text("scripts", "start"), ScriptDepthMax);
        isAlone = !SeveralPrograms().IsMatch(script);
        var words = script.Split([' ', '\t'], StringSplitOptions.RemoveEmptyEntries).Select(ProgramOf);
        var plain = string.Join(' ', words);
        return DevelopmentServer().IsMatch(plain) || OtherSpelling().IsMatch(plain) ? script : null;
    }

    /// <summary>Returns a dependency that shows that the built files are not the whole app, or null.</summary>
    public static string? FindServerFramework(JsonNode? package) => DependsOn(package, "@sveltejs/adapter-static")
        ? null
        : Array.Find(ServerFrameworks, name => DependsOn(package, name));

    /// <summary>Replaces calls such as <c>npm run dev</c> with their scripts, also within those.</summary>
    public static string ExpandScripts(JsonNode? package, string command, int depthMax = ScriptDepthMax)
    {
        // Each script is expanded once, which ends a cycle and bounds the length.
        var seen = new HashSet<string>();
        for (var depth = 0; depth < depthMax; depth++) command = OtherScript().Replace(command, Expand);
        return command;

        string Expand(Match call)
        {
            var name = call.Groups[1].Value;
            return seen.Add(name) ? package.TextOrNull("scripts", name) ?? call.Value : call.Value;
        }
    }

    /// <summary>Returns the command that runs the build's server, or null if the build writes only files.</summary>
    public static string? OfBuild(JsonNode? package) =>
        Servers.FirstOrDefault(server => DependsOn(package, server.Package)).Command;

    public static bool DependsOn(JsonNode? package, string name) =>
        (package.At("dependencies", name) ?? package.At("devDependencies", name)) is not null;

    // A file of the project, such as server/next.js, keeps its path.
    private static string ProgramOf(string word) => PackagedProgram().Replace(word, "${quote}${name}");

    [GeneratedRegex("""
        ^(?<quote>["']?)(
          \S*node_modules/(\S*/)?(?<name>[\w-]+)(\.[cm]?js)? | (@11ty/)?(?<name>[\w/@-]+?)(@[\w.^~-]+)?(?=["';]|$)
        )
        """, RegexOptions.IgnorePatternWhitespace)]
    private static partial Regex PackagedProgram();

    [GeneratedRegex("""
        (^|[\s"';&])(
          eleventy\ [^;&|]*--serve | (ng|@angular/cli|ember|webpack(-cli)?|hexo)\ (s|serve|server|dev)
          | (rsbuild|rspack|vinxi|vuepress|quasar|svelte-kit)\ (dev|serve) | remix\ vite:dev
        )($|[\s"';&])
        """, RegexOptions.IgnorePatternWhitespace)]
    private static partial Regex OtherSpelling();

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
