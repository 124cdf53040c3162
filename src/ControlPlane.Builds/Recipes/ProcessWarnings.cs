using System.Text.Json.Nodes;
using ControlPlane.Apps.Settings;

namespace ControlPlane.Builds.Recipes;

/// <summary>Checks the user's own commands, which are deployed regardless.</summary>
internal static class ProcessWarnings
{
    // Most of the official images have Python.
    private static readonly AppStack[] Separate = [AppStack.Go, AppStack.DotNet, AppStack.Ruby, AppStack.Jvm];

    /// <summary>Warns of programs that the recipe's own base image and build do not provide.</summary>
    public static IEnumerable<string> OfMissingPrograms(AppStack stack, IReadOnlyDictionary<string, string> processes)
    {
        foreach (var (name, command) in processes)
        {
            var program = AppStack.ProgramOf(command);
            if (program is "redis-server" or "postgres" or "mysqld" or "mongod" or "memcached" or "nginx")
            {
                yield return $"{name}: the base image has no {program}; remove that process, or set databases or "
                    + $"build.dockerfile in {Appfile.FileName}";
            }

            var isNode = AppStack.Node.Programs.Contains(program) || program is "nodemon" or "pm2" or "ts-node";
            var needed = isNode ? AppStack.Node : Array.Find(Separate, other => other.Programs.Contains(program));
            if (needed is null || needed == stack) continue;
            yield return $"{name}: the base image has no {program}, because a build has one language; change the "
                + $"command, or set from or build.dockerfile in {Appfile.FileName}";
        }
    }

    /// <param name="command">That of <c>web</c>, which may call a script of <c>package.json</c>.</param>
    public static IEnumerable<string> OfDevelopmentServer(Project project, string command)
    {
        var expanded = NodeServer.ExpandScripts(project.ReadJson("package.json"), command);
        var asStart = new JsonObject { ["scripts"] = new JsonObject { ["start"] = expanded } };
        if (NodeServer.FindDevelopmentServer(asStart, out _) is not { } server) yield break;
        yield return $"web: \"{Excerpt.Of(server, 80)}\" runs a development server; name the command for production, "
            + "or remove this one to serve what the build script writes";
    }
}
