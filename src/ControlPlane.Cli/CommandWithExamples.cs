using System.CommandLine;
using System.CommandLine.Help;
using System.CommandLine.Invocation;

namespace ControlPlane.Cli;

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
        else PrintStandard(parseResult, output);
        if (parseResult.CommandResult.Command is CommandWithExamples { Examples.Length: > 0 } command)
        {
            output.WriteLine("Examples:");
            foreach (var line in HelpLayout.Examples(command.Examples)) output.WriteLine(line);
            output.WriteLine();
        }

        return 0;
    }

    // In its list of commands, the library prints every argument as required.
    private void PrintStandard(ParseResult parsed, TextWriter output)
    {
        using var help = new StringWriter { NewLine = output.NewLine };
        parsed.InvocationConfiguration.Output = help;
        standard.Invoke(parsed);
        parsed.InvocationConfiguration.Output = output;
        var text = help.ToString();
        foreach (var command in parsed.CommandResult.Command.Subcommands)
        {
            var printed = $"\n  {command.Name}";
            var corrected = printed;
            foreach (var argument in command.Arguments.Where(one => !one.Hidden))
            {
                var name = argument.HelpName ?? argument.Name;
                printed += $" <{name}>";
                corrected += argument.Arity.MinimumNumberOfValues == 0 ? $" [{name}]" : $" <{name}>";
            }

            text = text.Replace(printed, corrected);
        }

        output.Write(text);
    }
}
