using ControlPlane.Cli.Runtime;
using ControlPlane.Harness;

namespace ControlPlane.Tests.Hosting;

public sealed class AgentCommandTests
{
    [Theory]
    [InlineData("--node-ip", "10.1")]
    [InlineData("--node-labels", "a b")]
    [InlineData("--register-with-taints", "team=a:Never")]
    [InlineData("--runtime", "docker")]
    [InlineData("--simulated-nodes", "0")]
    [InlineData("--simulated-capacity", "cpu=many")]
    [InlineData("--simulated-run-seconds", "soon")]
    public async Task An_invalid_value_is_rejected_before_the_agent_connects(string flag, string value)
    {
        using var scratch = new Scratch();
        var output = new StringWriter();
        var terminal = new Terminal(output, output, TextReader.Null);
        var root = CommandTree.Create(terminal);
        Assert.Equal(2, await CommandTree.RunAsync(root, ["agent", "--data", scratch["data"], flag, value], terminal));
        Assert.Contains($"{flag} {value}: ", output.ToString(), StringComparison.Ordinal);
    }
}
