using System.CommandLine;

namespace ControlPlane.Cli;

/// <summary>The commands for one task.</summary>
internal sealed record CommandGroup(string Title, Command[] Commands)
{
    public IEnumerable<Command> Visible => Commands.Where(command => !command.Hidden);
}

/// <summary>A root command whose help lists the commands by task, with a summary each.</summary>
internal sealed class GroupedRootCommand : RootCommand
{
    public GroupedRootCommand(string description, CommandGroup[] groups) : base(description)
    {
        Groups = groups;
        foreach (var command in groups.SelectMany(group => group.Commands)) Add(command);
    }

    public IReadOnlyList<CommandGroup> Groups { get; }

    public void PrintHelp(TextWriter output)
    {
        output.WriteLine(Description);
        var width = Subcommands.Max(command => command.Name.Length);
        foreach (var group in Groups)
        {
            output.WriteLine($"\n{group.Title}:");
            foreach (var command in group.Visible)
            {
                var label = $"  {command.Name.PadRight(width)}  ";
                foreach (var line in HelpLayout.Paragraph(label, SummaryOf(command))) output.WriteLine(line);
            }
        }

        output.WriteLine("\nUsage:\n  controlplane COMMAND [flags]\n  controlplane COMMAND --help");
        output.WriteLine("  controlplane --version");
    }

    // The first sentence, without the details that follow a colon or a parenthesis.
    private static string SummaryOf(Command command) =>
        (command.Description ?? "").Split([". ", ": ", " ("], StringSplitOptions.None)[0].TrimEnd('.');
}
