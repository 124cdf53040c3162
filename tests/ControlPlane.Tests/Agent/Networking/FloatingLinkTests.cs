using System.Net;
using ControlPlane.Agent.Networking.Floating;

namespace ControlPlane.Tests.Agent.Networking;

public sealed class FloatingLinkTests
{
    private static readonly List<(string, IPAddress, int)> Owned =
    [
        ("eth0", IPAddress.Parse("fe80::1"), 10), ("eth0", IPAddress.Parse("10.0.0.1"), 24),
        ("eth0", IPAddress.Parse("10.0.0.100"), 32), ("wan0", IPAddress.Parse("198.51.100.1"), 28),
    ];

    [Theory]
    [InlineData("10.0.0.100", "eth0")]
    [InlineData("198.51.100.14", "wan0")]
    public void The_link_is_the_one_whose_subnet_contains_the_address(string setting, string link) =>
        Assert.Equal(link, FloatingLink.Choose(setting, Owned).Name);

    [Theory]
    [InlineData("10.0.0.1", "this host's own")]
    [InlineData("10.0.0.0", "first or last")]
    [InlineData("198.51.100.15", "first or last")]
    [InlineData("10.0.1.1", "in no subnet")]
    [InlineData("10.0.0.100/24", "not an IPv4 address")]
    [InlineData("10.0.0.100\n}", "not an IPv4 address")]
    [InlineData("fe80::2", "not an IPv4 address")]
    public void An_unusable_address_is_rejected(string setting, string reason) =>
        Assert.Contains(reason, Assert.Throws<IOException>(() => FloatingLink.Choose(setting, Owned)).Message);
}
