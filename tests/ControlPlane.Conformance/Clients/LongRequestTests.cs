using System.Net;

namespace ControlPlane.Conformance.Clients;

/// <summary>URLs and headers up to the size that Kubernetes accepts, and beyond it.</summary>
public sealed class LongRequestTests(DevServer server) : IClassFixture<DevServer>
{
    [Theory]
    [InlineData("1.1", 1_000_000, 0, HttpStatusCode.Unauthorized)]
    [InlineData("2.0", 1_000_000, 0, HttpStatusCode.Unauthorized)]
    [InlineData("1.1", 0, 1_000_000, HttpStatusCode.Unauthorized)]
    [InlineData("2.0", 0, 1_000_000, HttpStatusCode.Unauthorized)]
    [InlineData("1.1", 2_106_000, 0, HttpStatusCode.RequestUriTooLong)]
    [InlineData("1.1", 0, 1_053_000, HttpStatusCode.RequestHeaderFieldsTooLarge)]
    public async Task A_long_URL_or_token_gets_a_response(
        string version, int urlSize, int tokenSize, HttpStatusCode expected)
    {
        using var http = new HttpClient(new SocketsHttpHandler
        {
            UseProxy = false,
            SslOptions = { RemoteCertificateValidationCallback = (_, certificate, _, _) => certificate is not null },
        });
        using var request = new HttpRequestMessage(HttpMethod.Get, $"{server.Url}/api?a={new string('a', urlSize)}");
        request.Version = new(version);
        request.VersionPolicy = HttpVersionPolicy.RequestVersionExact;
        request.Headers.Authorization = new("Bearer", new string('a', tokenSize + 1));
        using var response = await http.SendAsync(request, TestContext.Current.CancellationToken);
        Assert.Equal(expected, response.StatusCode);
    }

    [SlowFact]
    public async Task Kubectl_can_send_a_long_selector_and_command_and_fails_promptly_beyond_the_limit()
    {
        var kubectl = await Kubectl.FindAsync(Kubectl.Newest, server.KubeConfig, server.Scratch);
        await kubectl.OkAsync("run", "long", "--image=none", "--labels=a=value-7999",
            "--annotations=controlplane.dev/runtime=process", "--command", "--", "sleep", "600");
        var selector = $"a in ({string.Join(',', Enumerable.Range(0, 8000).Select(i => $"value-{i}"))})";
        Assert.Contains("pod/long", await kubectl.OkAsync("get", "pods", "-o", "name", "-l", selector));
        await kubectl.OkAsync("wait", "pod/long", "--for=condition=Ready");

        // Linux limits one argument to 128 KiB.
        var words = Enumerable.Repeat(new string('a', 100_000), 9);
        var count = await kubectl.OkAsync(["exec", "long", "--", "sh", "-c", "echo $* | wc -c", "sh", .. words]);
        Assert.Equal("900009", count.Trim());

        // Each quote takes three bytes of the URL. The first request of a connection does not know the limit yet.
        var quotes = new string('"', 100_000);
        await kubectl.OkAsync("exec", "long", "--", "true", quotes, quotes, quotes);
        var tooLong = await kubectl.RunAsync(["exec", "long", "--", "true", .. Enumerable.Repeat(quotes, 6)]);
        Assert.Contains("send it on stdin", tooLong.Error);
        var groups = Enumerable.Repeat($"--as-group={quotes}", 11);
        var listed = await kubectl.RunAsync(["get", "--raw", "/api", "--as=a", .. groups]);
        var executed = await kubectl.RunAsync(["exec", "long", "--", "true", .. Enumerable.Repeat(quotes, 8)]);
        Assert.Equal((1, 1), (listed.ExitCode, executed.ExitCode));
        await kubectl.OkAsync("delete", "pod", "long", "--now");
    }
}
