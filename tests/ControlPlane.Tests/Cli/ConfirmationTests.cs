using System.CommandLine;
using ControlPlane.Cli;
using ControlPlane.Cli.Runtime;

namespace ControlPlane.Tests.Cli;

public sealed class ConfirmationTests
{
    [Theory]
    [InlineData(true, "", "y\n", true)]
    [InlineData(true, "", "\n", false)]
    [InlineData(true, "", "", false)]
    [InlineData(true, "--yes", "", true)]
    [InlineData(false, "", "", true)]
    public async Task Only_a_terminal_is_asked_and_the_default_is_no(
        bool isTerminal, string flags, string input, bool proceeds)
    {
        var error = new StringWriter();
        var terminal = new Terminal(TextWriter.Null, error, new StringReader(input)) { CanPrompt = isTerminal };
        var confirmation = new Confirmation(terminal);
        var parsed = new Command("destroy") { confirmation.Option }.Parse(flags);
        var asking = confirmation.RequireAsync(parsed, "the data", TestContext.Current.CancellationToken);
        if (proceeds) await asking;
        else await Assert.ThrowsAsync<UserException>(() => asking);
        Assert.Equal(isTerminal && flags == "" ? "This deletes the data. Continue? [y/N] " : "", error.ToString());
    }
}
