using System.CommandLine;
using System.Globalization;
using System.Text.Json.Nodes;
using ControlPlane.Agent;
using ControlPlane.Cli.Hosting;
using ControlPlane.Cli.Runtime;
using ControlPlane.Images;

namespace ControlPlane.Cli.Registry;

/// <summary><c>controlplane image</c>: manages the images in a local agent's data directory.</summary>
internal static class ImageCommand
{
    private static string[] DefaultDirectories =>
        [".controlplane-agent", $"{DevDirectory.ChooseDefault()}/agent", $"{DevDirectory.DefaultName}/agent"];

    public static Command Create(Terminal terminal)
    {
        var data = new Option<string?>("--data")
        {
            Description = "Data directory of `agent` or `dev` (default: their default in the current directory).",
            HelpName = "DIR",
        };
        var command = new Command("image", "Push images to the cluster, and manage those of this host's agent.")
        {
            Load(terminal, data), List(terminal, data), Prune(terminal, data), ImagePushCommand.Create(terminal),
        };
        return command;
    }

    private static CommandWithExamples Load(Terminal terminal, Option<string?> data)
    {
        var archive = new Argument<string>("archive")
        {
            Description = "An archive from `docker save`, or an OCI layout as an archive or a directory. "
                + "Archives may be compressed; - is standard input.",
        };
        var name = new Option<string?>("--name")
        {
            Description = "Name for an image that is unnamed in the archive.",
            HelpName = "NAME:TAG",
        };
        var load = new CommandWithExamples("load", "Load images from a file, without a registry.",
            """
            docker save web:1 -o web.tar
            sudo controlplane image load web.tar       # pods with image web:1 start from it
            docker save web:1 | gzip | ssh node sudo controlplane image load --data /var/lib/controlplane -
            """) { archive, name, data };
        load.SetAction(async (parsed, stop) =>
        {
            var path = parsed.GetValue(archive)!;
            if (path != "-" && !Path.Exists(path)) throw new UserException($"{path} does not exist");
            try
            {
                var given = parsed.GetValue(name) is { } text ? ImageReference.Parse(text) : null;
                var localImages = OpenImages(terminal, parsed.GetValue(data));
                var loaded = path == "-"
                    ? await localImages.LoadAsync(Console.OpenStandardInput(), "standard input", given, stop)
                    : await localImages.LoadAsync(path, given, stop);
                foreach (var image in loaded) terminal.Out.WriteLine($"{image.Name} loaded");
            }
            catch (FormatException wrong)
            {
                throw new InputException($"--name: {wrong.Message}");
            }
            catch (InvalidDataException damaged)
            {
                throw new UserException(
                    $"{path} cannot be read ({damaged.Message}); recreate it with: docker save NAME:TAG -o FILE");
            }
            catch (Exception failure) when (failure is IOException or UnauthorizedAccessException)
            {
                throw new UserException($"{path} cannot be loaded: {failure.Message}");
            }

            return ExitCode.Success;
        });
        return load;
    }

    private static Command List(Terminal terminal, Option<string?> data)
    {
        var list = new Command("list", "List the images on this host.") { data };
        var json = JsonOutput.AddTo(list);
        list.SetAction(parsed =>
        {
            var images = OpenImages(terminal, parsed.GetValue(data)).List();
            if (json.IsWanted(parsed))
            {
                terminal.Out.WriteJson(JsonOutput.ListOf(images.Select(image => new JsonObject
                {
                    ["name"] = image.Name,
                    ["sizeBytes"] = image.SizeBytes,
                    ["digest"] = image.Digest,
                })));
            }
            else if (images.Count == 0) terminal.Error.WriteLine("no images");
            else
            {
                new TablePrinter(terminal.Out).Print([["NAME", "SIZE", "DIGEST"], .. images.Select(image => (string[])
                [
                    image.Name,
                    string.Create(CultureInfo.InvariantCulture, $"{image.SizeBytes / (double)(1 << 20):0.0} MiB"),
                    image.Digest,
                ])]);
            }

            return ExitCode.Success;
        });
        return list;
    }

    private static Command Prune(Terminal terminal, Option<string?> data)
    {
        var prune = new Command("prune", "Remove the images that no pod on this host uses.") { data };
        prune.SetAction(parsed =>
        {
            var removed = OpenImages(terminal, parsed.GetValue(data)).Prune();
            foreach (var name in removed) terminal.Out.WriteLine($"{name} removed");
            if (removed.Count == 0) terminal.Error.WriteLine("every image is in use");
            return ExitCode.Success;
        });
        return prune;
    }

    private static LocalImages OpenImages(Terminal terminal, string? data)
    {
        var directory = data ?? DefaultDirectories.FirstOrDefault(Directory.Exists)
            ?? throw new InputException("no agent data directory found here: specify it with --data DIR");
        try
        {
            directory = FindAgentDirectory(terminal, directory);
        }
        catch (UnauthorizedAccessException)
        {
            throw new UserException($"{directory} belongs to the user that runs the agent: use sudo");
        }

        var localImages = new LocalImages(directory, TimeProvider.System);
        return localImages.OtherOwner() switch
        {
            null => localImages,
            0 => throw new UserException("the images are owned by root, like the agent that runs them: use sudo"),
            var user => throw new UserException(
                $"the agent of {directory} runs as user {user}: run this command as that user too"),
        };
    }

    /// <summary>The agent of <c>dev --data DIR</c> uses <c>DIR/agent</c>.</summary>
    private static string FindAgentDirectory(Terminal terminal, string data)
    {
        bool Has(string name) => Path.Exists(Path.Combine(data, name));
        var isEmpty = !Directory.Exists(data) || !Directory.EnumerateFileSystemEntries(data).Any();
        if (Has("agent-id")) return data;
        var ofDev = Path.Combine(data, "agent");
        if (Directory.Exists(ofDev)) return Has("pki") ? ofDev : FindAgentDirectory(terminal, ofDev);

        // Images may be loaded before the agent's first start.
        var hasJoined = Has("kubeconfig") && !Has("pki");
        if (!isEmpty && !Has("images") && !hasJoined || File.Exists(data))
        {
            throw new UserException(
                $"{data} is not the data directory of an agent: specify the --data of `agent` or `dev`");
        }

        terminal.Error.WriteLine($"warning: no agent has run in {data} yet. `agent --data {data}` will use its images; "
            + "`dev --data DIR` uses those in DIR/agent");
        return data;
    }
}
