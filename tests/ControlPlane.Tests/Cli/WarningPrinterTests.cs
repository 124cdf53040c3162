using ControlPlane.Cli.Runtime;

namespace ControlPlane.Tests.Cli;

public sealed class WarningPrinterTests
{
    [Fact]
    public void A_warning_is_printed_once_and_not_while_muted()
    {
        var output = new StringWriter { NewLine = "\n" };
        var warnings = new WarningPrinter(new TerminalWriter(output)) { IsMuted = true };
        warnings.Print("known");
        warnings.IsMuted = false;
        foreach (var text in new[] { "first", "second", "first" }) warnings.Print(text);
        Assert.Equal("Warning: first\nWarning: second\n", output.ToString());
    }
}
