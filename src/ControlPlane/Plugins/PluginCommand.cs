using System.CommandLine;
using ControlPlane.Cli;
using ControlPlane.Commands;
using ControlPlane.PluginHosting;

namespace ControlPlane.Plugins;

/// <summary><c>controlplane plugin</c>: manages custom controllers that run as plug-ins.</summary>
internal static class PluginCommand
{
    public static Command Create(Terminal terminal) =>
        new("plugin", "Write custom controllers, one C# file each, and run them on the servers.")
        {
            New(terminal), Add(terminal), List(terminal), Remove(terminal), Run(),
        };

    private static CommandWithExamples New(Terminal terminal)
    {
        var name = new Argument<string>("name")
        {
            Description = "Name of the kind that it manages, in lowercase",
            HelpName = "NAME",
        };
        var command = new CommandWithExamples(
            "new", "Create the source file of a new plug-in. It runs with the .NET SDK; nothing is downloaded.", """
            controlplane plugin new website
            dotnet watch run website.cs
            """) { name };
        command.SetAction(async (parsed, cancellationToken) =>
        {
            var template = PluginTemplate.For(parsed.GetValue(name)!);
            await PluginPackage.UnpackAsync(cancellationToken);
            var file = $"{template.Name}.cs";
            if (File.Exists(file))
            {
                terminal.Out.WriteLine($"{file} already exists and was not changed; its package is installed");
                return ExitCode.Success;
            }

            await File.WriteAllTextAsync(file, template.Render(), cancellationToken);
            terminal.Out.WriteLine($"""
                {file} written. Run it; it reloads when you edit the file:

                  dotnet watch run {file}

                Then, in another terminal, create an object and open http://127.0.0.1:8090:

                kubectl apply -f - <<EOF
                apiVersion: example.dev/v1
                kind: {template.Kind}
                metadata:
                  name: hello
                spec:
                  html: Hello
                EOF
                """);
            return ExitCode.Success;
        });
        return command;
    }

    private static CommandWithExamples Add(Terminal terminal)
    {
        var file = new Argument<string>("file") { Description = "The plug-in's source file", HelpName = "FILE.cs" };
        var command = new CommandWithExamples(
            "add", "Build a plug-in and run it on the leader, replacing any previous version.",
            "controlplane plugin add website.cs") { file };
        var options = ClusterOptions.AddTo(command, hasNamespace: false);
        command.SetAction(async (parsed, cancellationToken) =>
        {
            var path = parsed.GetValue(file)!;
            if (!File.Exists(path) || Path.GetExtension(path) != ".cs")
            {
                throw new CommandException(
                    $"\"{path}\" is not a C# file; create one with: controlplane plugin new website");
            }

            var name = PluginTemplate.ValidateName(Path.GetFileNameWithoutExtension(path));
            using var cluster = options.Connect(parsed, terminal);
            var directory = Directory.CreateTempSubdirectory("controlplane-plugin-").FullName;
            try
            {
                await ProgressIndicator.ShowAsync(
                    terminal, $"building {path}", BuildAsync(path, directory, cancellationToken));
                await PluginArchive.StoreAsync(cluster.Client, name, directory, cancellationToken);
            }
            finally
            {
                Directory.Delete(directory, recursive: true);
            }

            terminal.Out.WriteLine($"{name} added; check its status with: controlplane plugin list");
            return ExitCode.Success;
        });
        return command;
    }

    private static async Task<bool> BuildAsync(string file, string directory, CancellationToken cancellationToken)
    {
        await PluginBuild.RunAsync(file, directory, cancellationToken);
        return true;
    }

    private static CommandWithExamples List(Terminal terminal)
    {
        var command = new CommandWithExamples(
            "list", "List the installed plug-ins.", "controlplane plugin list");
        var options = ClusterOptions.AddTo(command, hasNamespace: false);
        command.SetAction(async (parsed, cancellationToken) =>
        {
            using var cluster = options.Connect(parsed, terminal);
            var rows = await PluginTable.ReadAsync(cluster.Client, revision: null, cancellationToken);
            string[] headers = [.. PluginTable.Columns.Select(column => column.ToUpperInvariant())];
            if (rows.Count > 0) new TablePrinter(terminal.Out).Print([headers, .. rows]);
            else terminal.Out.WriteLine("no plug-ins; create one with: controlplane plugin new website");
            return ExitCode.Success;
        });
        return command;
    }

    private static CommandWithExamples Remove(Terminal terminal)
    {
        var name = new Argument<string>("name") { Description = "Name of the plug-in", HelpName = "NAME" };
        var command = new CommandWithExamples(
            "remove", "Stop a plug-in and delete its files. Its CRD and objects are kept.",
            "controlplane plugin remove website") { name };
        var options = ClusterOptions.AddTo(command, hasNamespace: false);
        command.SetAction(async (parsed, cancellationToken) =>
        {
            using var cluster = options.Connect(parsed, terminal);
            var pluginName = PluginTemplate.ValidateName(parsed.GetValue(name)!);
            if (await PluginArchive.DeleteAsync(cluster.Client, pluginName, _ => false, cancellationToken) == 0)
            {
                throw new CommandException($"there is no plug-in \"{pluginName}\"; see: controlplane plugin list");
            }

            terminal.Out.WriteLine($"{pluginName} removed");
            return ExitCode.Success;
        });
        return command;
    }

    // Used by servers, which start each plug-in in its own process.
    private static Command Run()
    {
        var file = new Argument<string>("file");
        var arguments = new Argument<string[]>("arguments") { Arity = ArgumentArity.ZeroOrMore };
        var command = new Command("run", "Run a built plug-in.") { file, arguments };
        command.Hidden = true;
        command.SetAction(parsed => PluginLoadContext.Run(parsed.GetValue(file)!, parsed.GetValue(arguments)!));
        return command;
    }
}
