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

    // Test 2 of RFC 8032, 7.1.
    [Fact]
    public void An_Ed25519_signature_is_valid_only_unchanged()
    {
        var key = Convert.FromHexString("3d4017c3e843895a92b70aa74d1b7ebc9c982ccf2ec4968cc0cd55f12af4660c");
        var signature = Convert.FromHexString("92a009a9f0d4cab8720e820b5f642540a2b27b5416503f8fb3762223ebdb69da"
            + "085ac1e43e15996e458f3613d0f11d8c387b2eaeb4302aeeb00d291612bb0c00");
        Assert.True(Ed25519.Verify(key, [0x72], signature));
        Assert.False(Ed25519.Verify(key, [0x73], signature));
        foreach (var index in (int[])[0, 31, 32, 63])
        {
            byte[] changed = [.. signature];
            changed[index] ^= 0x80;
            Assert.False(Ed25519.Verify(key, [0x72], changed));
        }
    }
}
