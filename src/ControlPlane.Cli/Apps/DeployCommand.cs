using System.CommandLine;
using ControlPlane.Builds.Planning;
using ControlPlane.Builds.Sources;
using ControlPlane.Cli.Runtime;

namespace ControlPlane.Cli.Apps;

/// <summary><c>controlplane deploy</c>: runs a directory as an app, and prints its URL.</summary>
internal sealed class DeployCommand(Terminal terminal)
{
    private const int NoSpaceErrno = 28;

    private readonly Argument<string> _directory =
        new("DIR") { Description = "The app's directory", DefaultValueFactory = _ => "." };

    private readonly Option<string?> _from = Flag("--from", "IMAGE|FILE",
        "Base image, or an image archive (default: as last time, or the official image of the project's language)");

    private readonly Option<string?> _image = Flag("--image", "IMAGE|FILE",
        "Release this prebuilt image, or image archive, instead of the directory's files");

    private readonly Option<string?> _command = Flag("--command", "COMMAND",
        "Shell command of the web process (default: the Procfile's, or the project's usual one)");

    private readonly Option<string?> _name = new("--name", "--app", "-a")
    {
        HelpName = "NAME",
        Description = "Name of the app (default: as in Appfile.yaml, or the directory's)",
    };

    private readonly HostOption _host = new("NAME.localhost");

    private readonly Option<string?> _port = Flag("--port", "PORT",
        "Value of $PORT; 0 is a free host port (default: as last time, or 8080, or 0 if a node is rootless)");

    private readonly Option<string?> _registry = Flag("--registry", "HOST/PATH",
        "Push to HOST/PATH/NAME (default: the cluster's registry)");

    private readonly Option<string?> _registries = Flag("--registries", "REGISTRY=URL,…",
        "Mirrors and plain HTTP addresses of registries, as for `agent`");

    private readonly Option<string?> _commit = Flag("--commit", "TEXT",
        "DIR is a clean checkout of this commit: name it in the release, and keep files that match .gitignore");

    private readonly Option<string?> _push = new(GitPush.Flag) { Hidden = true };

    private readonly DurationOption _timeout =
        new("--timeout", "Time limit for the build, the release process and each rollout", "5m");

    private readonly Option<bool> _rebuild = new("--rebuild") { Description = "Install the packages again" };

    private readonly Option<bool> _dryRun = new("--dry-run") { Description = "Print the objects and change nothing" };

    private readonly Option<bool> _manifest = new("--manifest")
    {
        Description = "Build and push the image, and print the App for Git instead of releasing it",
    };

    private readonly OutputOption _output = new(formats: ["yaml", "json", "files"])
    {
        Description = "Output of --dry-run: yaml, json, or files for the image's files (default: yaml)",
    };

    public static Command Create(Terminal terminal) => new DeployCommand(terminal).Build();

    private CommandWithExamples Build()
    {
        var command = new CommandWithExamples("deploy",
            "Build and release a project, or release an image, and print its URL.", """
            controlplane deploy --command 'python3 -m http.server $PORT'     # serve this directory
            controlplane deploy --from node:22-slim --host shop.example.com
            controlplane deploy --image ghcr.io/team/shop:2 --name shop
            controlplane deploy --dry-run -o yaml
            controlplane deploy --manifest > ../gitops/shop.yaml
            """)
        {
            _directory, _from, _image, _command, _name, _host, _port, _registry, _registries, _commit, _timeout,
            _rebuild, _dryRun, _manifest, _output, _push,
        };
        var options = ClusterOptions.AddTo(command);
        command.SetAction(async (parsed, stop) =>
        {
            if (parsed.GetValue(_output) is not null && !parsed.GetValue(_dryRun))
            {
                throw new InputException("--output requires --dry-run");
            }

            if (parsed.GetValue(_manifest) && parsed.GetValue(_dryRun))
            {
                throw new InputException("--manifest pushes an image, and --dry-run changes nothing; remove one");
            }

            var directory = Path.TrimEndingDirectorySeparator(
                Path.GetFullPath(parsed.GetValue(_directory)!, Environment.CurrentDirectory));
            if (!Directory.Exists(directory)) throw new InputException($"{directory} is not a directory");
            if (parsed.GetValue(_image) is not null && parsed.GetValue(_from) is not null)
            {
                throw new InputException("--image is the whole app, and --from the base of a build; use one of them");
            }

            await RunAsync(parsed, options, directory, stop);
            return ExitCode.Success;
        });
        return command;
    }

    private async Task RunAsync(ParseResult parsed, ClusterOptions options, string directory, CancellationToken stop)
    {
        var request = new DeployRequest(directory)
        {
            Name = parsed.GetValue(_name),
            From = parsed.GetValue(_from),
            Image = parsed.GetValue(_image),
            Command = parsed.GetValue(_command),
            Hosts = _host.Get(parsed),
            Port = parsed.GetValue(_port),
            Registry = parsed.GetValue(_registry),
            Registries = parsed.GetValue(_registries),
            Timeout = _timeout.Get(parsed),
            Rebuilds = parsed.GetValue(_rebuild),
            IsDryRun = parsed.GetValue(_dryRun),
            OutputFormat = parsed.GetValue(_output),
            Push = parsed.GetValue(_push) is { } push ? GitPush.Parse(push) : null,
        };
        if (parsed.GetValue(_commit) is { } commit)
        {
            request = request with { IsCommit = true, Description = $"Deploy {commit}" };
        }

        if (request.Timeout <= TimeSpan.Zero) throw new InputException("--timeout must be positive, such as 10m");
        if (request.OutputFormat == "files")
        {
            var files = await FileSelection.SelectAsync(request, stop);
            terminal.Out.WriteLines(files.Paths);
            terminal.Error.WriteLines(files.Warnings.Select(warning => $"warning: {warning}"));
            return;
        }

        try
        {
            var deployer = !parsed.GetValue(_manifest) ? new AppDeployer(request, terminal)
                : new AppDeployer(request, terminal.OnlyToError()) { ManifestOutput = terminal };
            await deployer.DeployAsync(() => options.Connect(parsed, terminal), stop);
        }
        catch (IOException full) when (full.HResult == NoSpaceErrno)
        {
            throw new UserException($"{full.Message}; set TMPDIR to a directory with more space");
        }
    }

    private static Option<string?> Flag(string name, string placeholder, string help) =>
        new(name) { HelpName = placeholder, Description = help };
}
