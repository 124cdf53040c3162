using ControlPlane.Client.Http;

namespace ControlPlane.Tests.Client.Http;

/// <summary>Tests only proxy selection. No connections are made.</summary>
public sealed class EnvironmentProxyTests
{
    private static readonly EnvironmentProxy Proxy = new(name => name switch
    {
        "http_proxy" => "plain.test:3128",
        "HTTPS_PROXY" => "http://me:p%40ss@tls.test:8080",
        "NO_PROXY" => "192.0.2.0/24, 203.0.113.7/24,198.51.100.1:5000,Corp.test,.svc,*.lan,port.test:444,2001:db8::/32",
        _ => null,
    });

    [Theory]
    [InlineData("http://registry.test", "plain.test:3128")]
    [InlineData("wss://registry.test", "tls.test:8080")]
    [InlineData("http://127.0.0.2:2379", null)]
    [InlineData("http://[::1]", null)]
    [InlineData("https://localhost", null)]
    [InlineData("https://192.0.2.9", null)]
    [InlineData("https://203.0.113.9", null)]
    [InlineData("https://[2001:db8::1]", null)]
    [InlineData("https://198.51.100.1:5000", null)]
    [InlineData("https://198.51.100.1", "tls.test:8080")]
    [InlineData("https://corp.test", null)]
    [InlineData("https://a.corp.test", null)]
    [InlineData("https://acorp.test", "tls.test:8080")]
    [InlineData("https://a.svc", null)]
    [InlineData("https://svc", "tls.test:8080")]
    [InlineData("https://a.lan", null)]
    [InlineData("https://port.test:444", null)]
    [InlineData("https://port.test", "tls.test:8080")]
    public void The_variables_mean_what_they_mean_in_Go(string url, string? proxy) =>
        Assert.Equal(proxy, Proxy.GetProxy(new(url))?.Authority);

    [Fact]
    public void Credentials_come_from_the_URL_of_their_own_proxy()
    {
        Assert.Equal("p@ss", Proxy.Credentials!.GetCredential(new("http://tls.test:8080"), "Basic")?.Password);
        Assert.Null(Proxy.Credentials.GetCredential(new("http://plain.test:3128"), "Basic"));
    }
}
