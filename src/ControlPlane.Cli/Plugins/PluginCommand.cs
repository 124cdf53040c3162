using System.CommandLine;
using ControlPlane.Cli.Runtime;
using ControlPlane.PluginHosting;
using ControlPlane.Server.Hosting;

namespace ControlPlane.Cli.Plugins;

/// <summary><c>controlplane plugin</c>: manages custom controllers that run as plug-ins.</summary>
internal static class PluginCommand
{
    public static Command Create(Terminal terminal) =>
        new("plugin", "Write custom controllers in C# and run them on the servers.")
        {
            New(terminal), Add(terminal), List(terminal), Describe(terminal), PluginLogsCommand.Create(terminal),
            Rollback(terminal), Remove(terminal), Unpack(terminal), PluginRunCommand.Create(),
        };

    private static CommandWithExamples New(Terminal terminal)
    {
        var name = new Argument<string>("name")
        {
            Description = "Name of the kind that it manages, in lowercase; `framework` writes one that receives offers",
            HelpName = "NAME",
        };
        var project = new Option<bool>("--project")
        {
            Description = "Create a directory with a project and a test instead of a single file",
        };
        var command = new CommandWithExamples(
            "new", "Create the source file of a new plug-in. It runs with the .NET SDK; nothing is downloaded.", """
            controlplane plugin new website
            dotnet watch run website.cs
            controlplane plugin new website --project
            controlplane plugin new framework
            """) { name, project };
        command.SetAction(async (parsed, cancellationToken) =>
        {
            var template = PluginTemplate.For(parsed.GetValue(name)!);
            await PluginPackage.UnpackAsync(cancellationToken);
            if (parsed.GetValue(project))
            {
                await WriteProjectAsync(template, terminal, cancellationToken);
                return ExitCode.Success;
            }

            var file = $"{template.Name}.cs";
            if (File.Exists(file))
            {
                terminal.Out.WriteLine($"{file} already exists and was not changed; its package is installed");
                return ExitCode.Success;
            }

            await File.WriteAllTextAsync(file, template.Render(), cancellationToken);
            var (nextStep, spec) = template.IsFramework
                ? ("run `kubectl get renders,frameworks,pods`", "frames: 10")
                : ("open http://127.0.0.1:8090", "html: Hello");
            terminal.Out.WriteLine($"""
                {file} written. Run it; it reloads when you edit the file:

                  dotnet watch run {file}

                Then, in another terminal, create an object and {nextStep}:

                kubectl apply -f - <<EOF
                apiVersion: example.dev/v1
                kind: {template.Kind}
                metadata:
                  name: demo
                spec:
                  {spec}
                EOF
                """);
            return ExitCode.Success;
        });
        return command;
    }

    private static async Task WriteProjectAsync(
        PluginTemplate template, Terminal terminal, CancellationToken cancellationToken)
    {
        var name = template.Name;
        if (Path.Exists(name))
        {
            terminal.Out.WriteLine($"{name} already exists and was not changed; its package is installed");
            return;
        }

        foreach (var (file, content) in PluginProject.FilesFor(template))
        {
            var path = Path.Combine(name, file);
            Directory.CreateDirectory(Path.GetDirectoryName(path)!);
            await File.WriteAllTextAsync(path, $"{content}\n", cancellationToken);
        }

        terminal.Out.WriteLine($"""
            {name}/ written. In that directory:

              dotnet test                       # downloads xUnit
              dotnet watch run --project src    # reloads when you edit a file
              controlplane plugin add .         # runs it on the servers
            """);
    }

    private static CommandWithExamples Unpack(Terminal terminal)
    {
        var command = new CommandWithExamples(
            "unpack", "Install the package that plug-ins reference, as a fresh clone needs. Nothing is downloaded.",
            "controlplane plugin unpack");
        command.SetAction(async (_, cancellationToken) =>
        {
            await PluginPackage.UnpackAsync(cancellationToken);
            terminal.Out.WriteLine($"{PluginPackage.Id} {Product.Version} is installed");
            return ExitCode.Success;
        });
        return command;
    }

    private static CommandWithExamples Add(Terminal terminal)
    {
        var file = new Argument<string>("file")
        {
            Description = "The plug-in's source file, project file or project directory",
            HelpName = "FILE.cs | DIR",
        };
        var settingOptions = new PluginSettingOptions();
        var dryRun = new Option<bool>("--dry-run") { Description = "Build it and print its rights, but store nothing" };
        var force = PluginActivation.ForceOption();
        var wait = PluginActivation.WaitOption();
        var command = new CommandWithExamples(
            "add", "Build a plug-in and run it on the leader, in place of any previous version, with its settings.", """
            controlplane plugin add website.cs
            controlplane plugin add ./tickets --env TICKET_URL=https://tickets.example.com
            controlplane plugin add tenant.cs --allow-in shop
            """) { file, dryRun, force, wait };
        settingOptions.AddTo(command);
        var options = ClusterOptions.AddTo(command, hasNamespace: false);
        command.SetAction(async (parsed, cancellationToken) =>
        {
            var build = PluginBuild.For(parsed.GetValue(file)!);
            var name = build.Name;
            var changes = settingOptions.Read(parsed);
            using var cluster = parsed.GetValue(dryRun) ? null : options.Connect(parsed, terminal);
            var archive = cluster is null
                ? await FindForDryRunAsync(() => options.Connect(parsed, terminal), name, terminal, cancellationToken)
                : await PluginLookup.FindAsync(cluster, name, cancellationToken);
            if (changes.DescribeKept(archive?.Current) is { } kept) terminal.Out.WriteLine(kept);
            var (environment, namespaces, heapLimitBytes) = changes.ApplyTo(archive?.Current);
            var directory = Directory.CreateTempSubdirectory("controlplane-plugin-").FullName;
            try
            {
                var declaration = await ProgressIndicator.ShowAsync(
                    terminal, $"building {build.Source}", build.RunAsync(directory, environment, cancellationToken));
                var rights = PluginNamespaces.RightsOf(declaration, namespaces);
                PluginDescription.PrintRights(terminal.Out, name, declaration, rights);
                PluginNamespaces.Warn(terminal, rights);
                if (cluster is null) return ExitCode.Success;
                var activation = new PluginActivation(cluster, terminal, name, parsed.GetValue(wait));
                await activation.CheckAsync(declaration, parsed.GetValue(force), cancellationToken);
                var uploaded = await PluginArchive.UploadAsync(cluster.Client, name, directory, cancellationToken);
                var revision = await activation.ActivateAsync(uploaded with
                {
                    Added = Timestamps.Format(TimeProvider.System.GetUtcNow()),
                    Declaration = declaration,
                    Variables = PluginSettingOptions.ToVariables(environment, heapLimitBytes, rights),
                }, cancellationToken);
                terminal.Out.WriteLine(revision is null ? $"{name} is unchanged"
                    : $"{name} added as revision {revision.Number}; check its status with: controlplane plugin list");
                await AllowViewingAsync(cluster, terminal, name, declaration, cancellationToken);
                await activation.WaitAsync(cancellationToken);
            }
            finally
            {
                Directory.Delete(directory, recursive: true);
            }

            return ExitCode.Success;
        });
        return command;
    }

    // A dry run also serves an author without a cluster, or without the right to read plug-ins.
    private static async Task<PluginArchive?> FindForDryRunAsync(
        Func<Cluster> connect, string name, Terminal terminal, CancellationToken stop)
    {
        try
        {
            using var cluster = connect();
            return await PluginLookup.FindAsync(cluster, name, stop);
        }
        catch (Exception error) when (!stop.IsCancellationRequested)
        {
            terminal.Error.WriteLine($"warning: any settings of an installed {name} are not shown: {error.Message}");
            return null;
        }
    }

    private static async Task AllowViewingAsync(
        Cluster cluster, Terminal terminal, string name, PluginDeclaration declaration, CancellationToken stop)
    {
        if (await PluginObjects.AllowViewingAsync(cluster.Client, name, declaration, stop) is not { } role) return;
        terminal.Out.WriteLine($"the role view can read its kinds, through the ClusterRole {role}");
    }

    private static CommandWithExamples Describe(Terminal terminal)
    {
        var name = PluginLookup.NameArgument();
        var command = new CommandWithExamples(
            "describe", "Show a plug-in's state, errors, memory, kinds, rights and revisions.",
            "controlplane plugin describe website") { name };
        var json = JsonOutput.AddTo(command);
        var options = ClusterOptions.AddTo(command, hasNamespace: false);
        command.SetAction(async (parsed, cancellationToken) =>
        {
            using var cluster = options.Connect(parsed, terminal);
            var (archive, state) = await PluginLookup.GetAsync(cluster, parsed.GetValue(name)!, cancellationToken);
            var kept = await PluginObjects.KeptChildrenAsync(
                cluster, archive, droppedKindsOnly: false, cancellationToken);
            if (json.IsWanted(parsed)) terminal.Out.WriteJson(PluginDescription.ToJson(archive, state, kept));
            else PluginDescription.Print(terminal.Out, archive, state, kept, TimeProvider.System.GetUtcNow());
            return ExitCode.Success;
        });
        return command;
    }

    private static CommandWithExamples Rollback(Terminal terminal)
    {
        var name = PluginLookup.NameArgument();
        var to = new Option<long?>("--to-revision")
        {
            Description = "The revision to return to (default: the previous one)",
            HelpName = "N",
        };
        var force = PluginActivation.ForceOption();
        var wait = PluginActivation.WaitOption();
        var command = new CommandWithExamples(
            "rollback", "Run an earlier revision of a plug-in, with the rights and environment that it had.", """
            controlplane plugin rollback website
            controlplane plugin rollback website --to-revision 3
            """) { name, to, force, wait };
        var options = ClusterOptions.AddTo(command, hasNamespace: false);
        command.SetAction(async (parsed, cancellationToken) =>
        {
            using var cluster = options.Connect(parsed, terminal);
            var (archive, _) = await PluginLookup.GetAsync(cluster, parsed.GetValue(name)!, cancellationToken);
            var stored = archive.Revisions;
            var target = parsed.GetValue(to) is { } number
                ? stored.FirstOrDefault(revision => revision.Number == number) ?? throw new UserException(
                    $"--to-revision: {archive.Name} has no revision {number}; choose one of"
                        + $" {string.Join(", ", stored.Select(revision => revision.Number))}")
                : stored.ElementAtOrDefault(1) ?? throw new UserException(
                    $"{archive.Name} has no earlier revision; stop it with: controlplane plugin remove {archive.Name}");
            if (target is not { CanRun: true, Declaration: { } declaration })
            {
                throw new UserException(target.TooOldMessage);
            }

            var activation = new PluginActivation(cluster, terminal, archive.Name, parsed.GetValue(wait));
            if (target.Version != archive.Current.Version)
            {
                await activation.CheckAsync(declaration, parsed.GetValue(force), cancellationToken);
            }

            var activated = await activation.ActivateAsync(target, cancellationToken);
            PluginDescription.PrintRights(terminal.Out, archive.Name, declaration, target.NamespaceRights);
            terminal.Out.WriteLine(activated is null ? $"{archive.Name} already runs revision {target.Number}"
                : $"{archive.Name} rolled back to revision {target.Number}, which is now revision {activated.Number}");
            await activation.WaitAsync(cancellationToken);
            return ExitCode.Success;
        });
        return command;
    }

    private static CommandWithExamples List(Terminal terminal)
    {
        var command = new CommandWithExamples(
            "list", "List the installed plug-ins.", "controlplane plugin list");
        var json = JsonOutput.AddTo(command);
        var options = ClusterOptions.AddTo(command, hasNamespace: false);
        command.SetAction(async (parsed, cancellationToken) =>
        {
            using var cluster = options.Connect(parsed, terminal);
            if (json.IsWanted(parsed))
            {
                terminal.Out.WriteJson(await PluginTable.ReadJsonAsync(cluster.Client, cancellationToken));
                return ExitCode.Success;
            }

            var rows = await PluginTable.ReadAsync(cluster.Client, revision: null, cancellationToken);
            string[] headers = [.. PluginTable.Columns.Select(column => column.ToUpperInvariant())];

            // `plugin describe` has the whole last error.
            int? width = terminal.IsOutRedirected ? null : Math.Max(terminal.Width, HelpLayout.Width);
            var table = new TablePrinter(terminal.Out) { LineLengthMax = width };
            if (rows.Count > 0) table.Print([headers, .. rows]);
            else terminal.Out.WriteLine("no plug-ins; create one with: controlplane plugin new website");
            return ExitCode.Success;
        });
        return command;
    }

    private static CommandWithExamples Remove(Terminal terminal)
    {
        var name = PluginLookup.NameArgument();
        var command = new CommandWithExamples(
            "remove", "Stop a plug-in and delete its files, log, account and rights. Its CRD and objects are kept.",
            "controlplane plugin remove website") { name };
        var options = ClusterOptions.AddTo(command, hasNamespace: false);
        command.SetAction(async (parsed, cancellationToken) =>
        {
            using var cluster = options.Connect(parsed, terminal);
            var pluginName = PluginTemplate.ValidateName(parsed.GetValue(name)!);
            var archive = await PluginLookup.FindAsync(cluster, pluginName, cancellationToken);
            if (await PluginArchive.DeleteAsync(cluster.Client, pluginName, _ => true, cancellationToken) == 0)
            {
                throw PluginLookup.NotFound(pluginName);
            }

            // The leader does this too, but the rights must be gone when this command returns.
            await PluginGrants.DeleteAsync(cluster.Client, pluginName, cancellationToken);
            terminal.Out.WriteLine($"{pluginName} removed");
            if (archive?.Current.Declaration is not { } declaration) return ExitCode.Success;
            var held = await PluginObjects.FinalizedAsync(cluster, pluginName, declaration, cancellationToken);
            if (held.Count > 0) WarnOfFinalizers(terminal, held);
            return ExitCode.Success;
        });
        return command;
    }

    private static void WarnOfFinalizers(Terminal terminal, List<(ResourceObject Item, string Finalizer)> held)
    {
        PluginActivation.Warn(terminal, "deleting these objects will hang, because nothing removes their finalizer:",
            held.ConvertAll(one => $"{PluginObjects.LabelOf(one.Item)} ({one.Finalizer})"));
        terminal.Error.WriteLine("To have them cleaned up, add the plug-in again and delete them first. Otherwise "
            + "remove the finalizer with kubectl edit.");
    }
}
