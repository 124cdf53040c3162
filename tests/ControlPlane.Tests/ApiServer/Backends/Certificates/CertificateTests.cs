using ControlPlane.ApiServer.Backends.Certificates;

namespace ControlPlane.Tests.ApiServer.Backends.Certificates;

/// <summary>Chains are compared with kube-apiserver by <c>TrustDifferentialTests</c>.</summary>
public sealed class CertificateTests
{
    [Theory]
    [InlineData("A.b.svc", "a.B.svc.", true)]
    [InlineData("*.b.svc", "a.b.svc", true)]
    [InlineData("*.svc", "a.b.svc", false)]
    [InlineData("*.b.svc", "b.svc", false)]
    [InlineData("a*.b.svc", "ab.b.svc", false)]
    [InlineData("a.*.svc", "a.b.svc", false)]
    [InlineData("127.0.0.1", "127.0.0.1", false)]
    public void A_DNS_name_covers_a_host(string name, string host, bool expected) =>
        Assert.Equal(expected, new GeneralNames { Dns = { name } }.Covers(host));
}
