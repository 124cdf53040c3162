using System.CommandLine;

namespace ControlPlane.Cli;

/// <summary>The option <c>--output FORMAT</c>. Its value is null if it is not given.</summary>
internal sealed class OutputOption : Option<string?>
{
    /// <param name="formats">The valid values. Null for only <c>json</c>.</param>
    public OutputOption(string byDefault = "text", string[]? formats = null) : base("--output", "-o")
    {
        formats ??= ["json"];
        Description = $"Output format: {string.Join(", ", formats)} (default: {byDefault})";
        HelpName = "FORMAT";
        AcceptOnlyFromAmong(formats);
    }
}
