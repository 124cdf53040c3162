using System.CommandLine;
using ControlPlane.Cli.Runtime;
using ControlPlane.Importing;

namespace ControlPlane.Cli.Objects;

/// <summary><c>controlplane import</c>.</summary>
internal static class ImportCommand
{
    public static Command Create(Terminal terminal)
    {
        var paths = new Argument<string[]>("paths")
        {
            Description = "Files, directories to search for .json, .yaml and .yml files, or - for standard input",
            HelpName = "FILE | DIR",
            Arity = ArgumentArity.OneOrMore,
        };
        var command = new CommandWithExamples(
            "import", "Print manifests for Marathon, Chronos, Metronome, Aurora and Compose files.", """
            controlplane import marathon.json             # the fields that are left out go to standard error
            controlplane import chronos-jobs/             # jobs with parents become a Workflow
            controlplane import compose.yaml prod.yaml    # merged in this order
            """)
        {
            paths,
        };
        command.SetAction(parsed =>
        {
            var importer = new Importer(Environment.GetEnvironmentVariable);
            importer.AddPaths(parsed.GetValue(paths)!);
            var manifests = importer.Complete().ToList();
            // A partial result could be applied by the next command in a pipe.
            if (importer.Errors.Count > 0)
            {
                importer.Errors.ForEach(error => Report("error", error));
                return ExitCode.Failed;
            }

            terminal.WriteYaml(manifests);
            foreach (var warning in importer.Warnings.Distinct()) Report("warning", warning);
            return manifests.Count > 0 ? ExitCode.Success : throw new UserException(
                $"found no app, job or service in {string.Join(", ", parsed.GetValue(paths)!)}");
        });
        return command;

        void Report(string level, string message) => terminal.Error.WriteLine($"{level}: {message}");
    }
}
