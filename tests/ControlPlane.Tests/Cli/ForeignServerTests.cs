using System.Net;
using ControlPlane.Cli.Runtime;
using ControlPlane.Harness;
using ControlPlane.Tests.Cli.Escaping;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.Logging.Abstractions;

namespace ControlPlane.Tests.Cli;

/// <summary>Runs every client command against a server that is not the API.</summary>
public sealed class ForeignServerTests
{
    [Theory]
    [InlineData(200)]
    [InlineData(404)]
    public async Task A_web_page_fails_every_command_with_its_URL(int code)
    {
        var runs = await RunAllAsync(http => RespondAsync(http, code, "text/html", "<html>\nLog in</html>"));
        Assert.All(runs, run =>
        {
            Assert.Equal(FailureCodeOf(run.Line), run.Result.ExitCode);
            Assert.Matches($@"http://127\.0\.0\.1:\d+/\S* returned a web page \({code}, ", run.Result.Error);
        });
    }

    [Theory]
    [InlineData("<html>")]
    [InlineData("[1]")]
    public async Task A_body_that_only_claims_to_be_from_the_API_causes_no_stack_trace(string body)
    {
        var runs = await RunAllAsync(http => RespondAsync(http, 200, "application/json", body));
        Assert.Equal(ExitCode.Failed, runs.First(run => run.Line == "get events").Result.ExitCode);
        Assert.All(runs, run =>
        {
            Assert.InRange(run.Result.ExitCode, ExitCode.Success, FailureCodeOf(run.Line));
            Assert.DoesNotContain("   at ", run.Result.Error);
        });
    }

    [Fact(Explicit = true)]
    public async Task A_server_that_sends_no_headers_ends_every_command()
    {
        var runs = await RunAllAsync(
            http => new TaskCompletionSource().Task.WaitAsync(http.RequestAborted), "--request-timeout=50ms");
        Assert.All(runs, run =>
        {
            // The client's version is useful by itself.
            Assert.Equal(run.Line == "version" ? ExitCode.Success : FailureCodeOf(run.Line), run.Result.ExitCode);
            Assert.Contains("did not respond within 0.05 s", run.Result.Error);
        });
    }

    // As with kubectl, 1 from diff means that there are differences.
    private static int FailureCodeOf(string line) => line.StartsWith("diff ") ? 2 : ExitCode.Failed;

    private static Task RespondAsync(HttpContext http, int code, string type, string body)
    {
        http.Response.StatusCode = code;
        http.Response.ContentType = type;
        return http.Response.WriteAsync(body);
    }

    private static async Task<(string Line, Finished Result)[]> RunAllAsync(
        RequestDelegate serve, params string[] flags)
    {
        using var scratch = new Scratch();
        HostileCluster.WriteFiles(scratch);
        await using var server = WebServers.CreateBuilder(
            NullLoggerFactory.Instance, TimeSpan.Zero, kestrel => kestrel.Listen(IPAddress.Loopback, 0)).Build();
        server.Run(serve);
        await server.StartAsync();
        var kubeconfig = CommandRunner.WriteKubeconfig(scratch, server.Urls.Single());
        return await Task.WhenAll(EscapingTests.ClientLines.Select(async line =>
        {
            var words = line.Split(' ').Select(word => word.Replace("FILES", scratch.DirectoryPath));
            return (line, await CommandRunner.RunAsync([.. words, "--kubeconfig", kubeconfig, .. flags]));
        }));
    }
}
