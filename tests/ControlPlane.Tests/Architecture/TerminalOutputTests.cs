using System.Text.RegularExpressions;
using ControlPlane.Harness;

namespace ControlPlane.Tests.Architecture;

/// <summary>Checks that commands print through <c>TerminalWriter</c>, which escapes users' text.</summary>
public sealed partial class TerminalOutputTests
{
    // Plug-ins are processes of their own, whose output the leader stores.
    private static readonly string[] OtherProcesses = ["src/ControlPlane.Plugin/", "src/ControlPlane.PluginLoader/"];

    private static readonly string[] MayBypass =
    [
        // The mechanism itself.
        "PrintableText.cs", "TerminalWriter.cs", "Terminal.cs",
        // A container's output passes unchanged.
        "AppRun.cs", "FollowPrinter.cs", "HistoryPrinter.cs", "OneOffPod.cs",
        // One config value, for a script.
        "AppReports.cs",
        // ConsoleLog and the audit log escape their own entries.
        "AgentCommand.cs", "DevCommand.cs", "IngressProxyCommand.cs", "ServerCommand.cs", "AuditSettings.cs",
        // The help, a shell script and a systemd unit have no text from the cluster.
        "CommandTree.cs", "CommandWithExamples.cs", "CompletionCommand.cs", "InstallCommand.cs",
    ];

    [Fact]
    public void Only_the_listed_files_print_without_escaping()
    {
        var bypassing = Repository.Files("src", ".cs")
            .Where(path => !OtherProcesses.Any(path.StartsWith) && Bypass().IsMatch(Repository.Read(path)))
            .Select(path => Path.GetFileName(path));
        Assert.Equal(MayBypass.Order(), bypassing.Order());
    }

    [GeneratedRegex(@"\bConsole\.(Out|Error|Write|WriteLine|OpenStandardOutput|OpenStandardError)\b"
        + @"|\bUnescaped\b(?!\()|\.WriteLog\(|\bAppendLiteral\(|\bInvocationConfiguration\b")]
    private static partial Regex Bypass();
}
