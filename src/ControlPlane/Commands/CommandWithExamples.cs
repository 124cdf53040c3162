using System.CommandLine;
using System.CommandLine.Help;
using System.CommandLine.Invocation;

namespace ControlPlane.Commands;

/// <summary>A command whose help ends with examples.</summary>
internal class CommandWithExamples(string name, string description, string examples) : Command(name, description)
{
    /// <summary>Example command lines, with <c>#</c> comments.</summary>
    public string Examples => examples;
}

/// <summary>Prints a command's help, followed by its examples.</summary>
internal sealed class HelpWithExamples(HelpAction standard) : SynchronousCommandLineAction
{
    public override bool ClearsParseErrors => true;

    public override int Invoke(ParseResult parseResult)
    {
        var output = parseResult.InvocationConfiguration.Output;
        standard.MaxWidth = HelpLayout.Width;
        if (parseResult.CommandResult.Command is GroupedRootCommand root) root.PrintHelp(output);
        else standard.Invoke(parseResult);
        if (parseResult.CommandResult.Command is CommandWithExamples { Examples.Length: > 0 } command)
        {
            output.WriteLine("Examples:");
            foreach (var line in HelpLayout.Examples(command.Examples)) output.WriteLine(line);
            output.WriteLine();
        }

        return 0;
    }
}
