using System.CommandLine;

namespace ControlPlane.Commands;

/// <summary>The option <c>-o json</c> of a command that otherwise prints text.</summary>
internal sealed class JsonOutput
{
    private readonly OutputOption _option = new();

    public static JsonOutput AddTo(Command command)
    {
        var output = new JsonOutput();
        command.Add(output._option);
        return output;
    }

    public bool IsWanted(ParseResult parsed) => parsed.GetValue(_option) is not null;
}
