using System.Net;

namespace ControlPlane.Tests.Client;

public sealed class ApiAddressesTests
{
    [Theory]
    [InlineData("10.96.0.020", "10.96.0.20")]
    [InlineData("010.00.0.039", "10.0.0.39")]
    [InlineData("FD00:0::1", "fd00::1")]
    [InlineData("10.96.40", null)]
    [InlineData("10.96.0.0x30", null)]
    [InlineData("10.96.0.1\0", null)]
    [InlineData("fe80::1%1", null)]
    [InlineData(null, null)]
    public void An_address_is_read_as_Kubernetes_reads_it(string? text, string? expected) =>
        Assert.Equal(expected, ApiAddresses.Address(text)?.ToString());

    [Theory]
    [InlineData(" 010.1.2.3/8 ", "10.0.0.0/8")]
    [InlineData("fd00::1/0", "::/0")]
    [InlineData("10/8", null)]
    [InlineData("10.0.0.0/33", null)]
    public void A_CIDR_is_read_as_Kubernetes_reads_it(string text, string? expected) =>
        Assert.Equal(expected, ApiAddresses.Range(text)?.ToString());

    [Theory]
    [InlineData("127.0.0.010", "127.0.0.10")]
    [InlineData("127.1", "127.0.0.1")]
    public void An_unusual_hostIP_does_not_open_the_port_on_all_addresses(string text, string expected) =>
        Assert.Equal(expected, ApiAddresses.HostIP(text)?.ToString());

    [Fact]
    public void A_stored_cluster_IP_has_the_address_that_released_servers_and_agents_read()
    {
        string[] parts =
            ["", "0", "00", "10", "020", "039", "0x", "0X1f", "255", "256", "65536", "174063636", "4294967296", "None"];
        var texts = parts;
        for (var count = 1; count <= 4; count++)
        {
            if (count > 1) texts = [.. texts.SelectMany(text => parts.Select(part => $"{text}.{part}"))];
            Assert.DoesNotContain(texts,
                text => !Equals(IPAddress.TryParse(text, out var read) ? read : null, ApiAddresses.ClusterIP(text)));
        }
    }
}
