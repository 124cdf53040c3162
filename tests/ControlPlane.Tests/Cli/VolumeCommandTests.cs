using System.Net;
using System.Text.Json.Nodes;
using ControlPlane.Harness;
using Microsoft.AspNetCore.Builder;
using Microsoft.Extensions.Logging.Abstractions;

namespace ControlPlane.Tests.Cli;

public sealed class VolumeCommandTests
{
    [Theory]
    [InlineData("", "shop.postgres-17.at-latest")]
    [InlineData(" --latest", "shop.postgres-17.at-latest")]
    [InlineData(" --backup monday", "monday")]
    public async Task A_restore_of_PostgreSQL_includes_the_archive_unless_it_names_a_backup(string flags, string backup)
    {
        var stop = TestContext.Current.CancellationToken;
        using var scratch = new Scratch();
        await using var server = WebServers.CreateBuilder(
            NullLoggerFactory.Instance, TimeSpan.Zero, kestrel => kestrel.Listen(IPAddress.Loopback, 0)).Build();
        JsonNode? restore = null;
        server.Run(async context =>
        {
            var request = context.Request;
            if (request.Method == "POST") restore = await JsonNode.ParseAsync(request.Body, cancellationToken: stop);
            context.Response.StatusCode = 403;
        });
        await server.StartAsync(stop);
        var kubeconfig = CommandRunner.WriteKubeconfig(scratch, server.Urls.Single());

        var words = $"volume restore shop.postgres-17{flags}".Split(' ');
        var result = await CommandRunner.RunAsync([.. words, $"--kubeconfig={kubeconfig}"]);

        Assert.True(restore is not null, $"{result}");
        Assert.Equal(backup, restore.Text("spec", "backup"));
    }
}
