using ControlPlane.Api.Kinds.Jobs;
using ControlPlane.Api.Kinds.VolumeCopies;
using ControlPlane.Client.Http;
using Microsoft.Extensions.Time.Testing;

namespace ControlPlane.Tests.Client.Http;

public sealed class ResponseGuardTests
{
    [Theory]
    [InlineData("GET", "/api/v1/pods", 30)]
    [InlineData("POST", "/api/v1/namespaces", 70)]
    [InlineData("GET", "/controlplane/v1/members", 30)]
    [InlineData("POST", "/controlplane/v1/members", 300)]
    [InlineData("GET", "/controlplane/v1/snapshot", 300)]
    [InlineData("GET", TaskResult.Path, 70)]
    [InlineData("GET", BackupHistoryList.Path + "?namespace=team", 300)]
    public async Task The_wait_for_a_silent_server_depends_on_the_request(string method, string path, int seconds)
    {
        var time = new FakeTimeProvider();
        using var http = new HttpMessageInvoker(new SilentServer());
        using var request = new HttpRequestMessage(new HttpMethod(method), $"https://a{path}");
        var sending = new ResponseGuard().SendAsync(http, request, time, TestContext.Current.CancellationToken);

        time.Advance(TimeSpan.FromHours(1));

        var failure = await Assert.ThrowsAsync<HttpRequestException>(() => sending);
        Assert.Contains($"did not respond within {seconds} s", failure.Message);
    }

    private sealed class SilentServer : HttpMessageHandler
    {
        protected override Task<HttpResponseMessage> SendAsync(
            HttpRequestMessage request, CancellationToken cancellationToken) =>
            new TaskCompletionSource<HttpResponseMessage>().Task.WaitAsync(cancellationToken);
    }
}
