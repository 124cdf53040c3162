using System.CommandLine;
using System.Text.Json.Nodes;

namespace ControlPlane.Cli;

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

    /// <summary>Returns the document of a command that lists something.</summary>
    public static JsonObject ListOf(IEnumerable<JsonObject> items) => new() { ["items"] = new JsonArray([.. items]) };

    public static JsonArray ArrayOf(IEnumerable<string> texts) => new([.. texts.Select(text => (JsonNode)text)]);

    /// <summary>For a command that prints JSON only with a switch such as <c>--list</c>.</summary>
    /// <exception cref="InputException">JSON is wanted without the switch.</exception>
    public bool IsWantedWith(Option<bool> required, ParseResult parsed)
    {
        if (!IsWanted(parsed)) return false;
        if (!parsed.GetValue(required)) throw new InputException($"--output requires {required.Name}");
        return true;
    }

    public bool IsWanted(ParseResult parsed) => parsed.GetValue(_option) is not null;
}
