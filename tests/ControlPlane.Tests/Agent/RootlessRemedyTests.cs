using ControlPlane.Agent;
using ControlPlane.Harness;

namespace ControlPlane.Tests.Agent;

public sealed class RootlessRemedyTests
{
    [Fact]
    public void The_readme_has_the_command_that_dev_prints_on_Ubuntu()
    {
        const string Sysctl = "kernel.apparmor_restrict_unprivileged_userns";
        var command = Rootless.RemedyFor(name => name == Sysctl ? "1" : null).Split('`')[1];
        Assert.Equal($"sudo sysctl -w {Sysctl}=0", command);
        Assert.Contains(command, Repository.Read("README.md"));
    }

    [Fact]
    public void A_host_without_a_restricting_sysctl_is_not_told_to_set_one() =>
        Assert.StartsWith("Run `sudo controlplane dev`", Rootless.RemedyFor(_ => null));
}
