using ControlPlane.ApiServer.Administration;
using ControlPlane.Cli.Setup;
using ControlPlane.Harness;

namespace ControlPlane.Tests.Cli.Setup;

/// <summary>The decisions of <c>setup</c>. The command changes its host, so only SetupTests runs it.</summary>
public sealed class SetupStepTests
{
    // One word for each member, named a, b, c and so on: voter or learner, then ! if down, or ? if it lacks blobs.
    [Theory]
    [InlineData("v l", "")]
    [InlineData("v l! l", null)]
    [InlineData("v l! l", "", false)]
    [InlineData("v l! l l", "cd")]
    [InlineData("v l l", "bc")]
    [InlineData("v l? l l", "cd")]
    [InlineData("v v l", "c")]
    [InlineData("v v v l l", "e")]
    [InlineData("v l v", "")]
    [InlineData("v l? l", null)]
    [InlineData("v l l?", null)]
    [InlineData("v l l!", null)]
    public void The_last_server_is_promoted_when_it_has_caught_up_but_never_as_the_second(
        string all, string? expected, bool waitsForPartner = true)
    {
        var members = MembersOf(all);
        string Promote() => string.Concat(
            ServerMembership.LearnersToPromote(members, members[^1], waitsForPartner).Select(one => one.Name));
        if (expected is null) Assert.Equal(409, Assert.Throws<ApiException>(Promote).Status.Code);
        else Assert.Equal(expected, Promote());
    }

    [Theory]
    [InlineData("v", true)]
    [InlineData("v v", true)]
    [InlineData("v v v", true)]
    [InlineData("v v! v l", false)]
    [InlineData("l v! v v", true)]
    [InlineData("v v! v v v", true)]
    [InlineData("v v! v! v v", false)]
    public void The_first_server_restarts_only_if_the_others_keep_the_quorum(string all, bool mayRestart) =>
        Assert.Equal(mayRestart, UpgradeSteps.QuorumProblemOf(MembersOf(all), "a") is null);

    [Theory]
    [InlineData("v1.33.0+controlplane-0.9.1", "0.10.0", true)]
    [InlineData("v1.33.0+controlplane-0.4.0", "0.4.1-dev", true)]
    [InlineData("v1.33.0", "0.4.0", true)]
    [InlineData("v1.33.0+controlplane-0.4.0-dev", "0.4.0", false)]
    [InlineData("v1.33.0+controlplane-0.10.0", "0.9.0", false)]
    public void An_agent_waits_for_servers_of_an_earlier_release(string server, string own, bool waits) =>
        Assert.Equal(waits, UpgradeSteps.IsOlder(server, own));

    [Fact]
    public void A_join_address_gets_the_default_port_and_needs_TLS()
    {
        Assert.Equal("https://10.0.0.1:6443,https://a:443,https://b:1",
            SetupCommand.CheckJoin("10.0.0.1, https://a:443/,b:1"));
        Assert.Throws<InputException>(() => SetupCommand.CheckJoin("http://10.0.0.1:6443"));
    }

    [Fact]
    public void A_binary_of_one_file_is_installed_when_it_differs_and_any_other_runs_in_place()
    {
        using var scratch = new Scratch();
        var source = scratch["download"];
        var target = scratch["bin/controlplane"];
        foreach (var content in (string[])["old", "new"])
        {
            File.WriteAllText(source, content);
            Assert.True(new HostBinary(source, target).Install());
            Assert.False(new HostBinary(source, target).Install());
            Assert.Equal(content, File.ReadAllText(target));
        }

        var previous = scratch["bin/controlplane-previous"];
        Assert.True(new HostBinary(previous, target).Install());
        Assert.Equal(["old", "new"], [File.ReadAllText(target), File.ReadAllText(previous)]);
        Assert.True(new HostBinary(source, target).Install());

        if (!OperatingSystem.IsWindows()) Assert.True(File.GetUnixFileMode(target).HasFlag(UnixFileMode.OtherExecute));
        Assert.Equal(new HostBinary(source, target).Hash, new HostBinary(target, target).Hash);
        File.WriteAllText(scratch["controlplane.dll"], "");
        Assert.Equal(scratch["controlplane"], new HostBinary(scratch["controlplane"], target).InstalledPath);
    }

    private static List<ListedMember> MembersOf(string words) =>
    [
        .. words.Split(' ').Select((word, index) => new ListedMember(
            $"{(char)('a' + index)}", $"{index}", word[0] == 'l' ? "learner" : "follower", "",
            word.EndsWith('!') ? ListedMember.Unreachable : ListedMember.Reachable,
            MissingBlobs: word.EndsWith('?') ? 1 : 0)),
    ];
}
