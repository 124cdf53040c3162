using System.Net;
using ControlPlane.Agent.Results;
using ControlPlane.Client.Configuration;
using ControlPlane.Client.Http;
using ControlPlane.Harness;
using ControlPlane.Tests.Client.Http;

namespace ControlPlane.Tests.Agent.Results;

public sealed class ResultRetentionTests : IDisposable
{
    private const string JobUid = "b88f2f59-fb82-4e6b-bbc6-a65ec4676f3b";

    private readonly Scratch _scratch = new();
    private readonly FakeServers _servers = new();
    private readonly string _result;

    public ResultRetentionTests()
    {
        _result = _scratch[$"results/team/{JobUid}_0_succeeded_1_2_{Guid.NewGuid()}"];
        Directory.CreateDirectory(_result);
        File.WriteAllText(Path.Combine(_result, "model"), "weights");
    }

    public void Dispose() => _scratch.Dispose();

    [Theory]
    [InlineData(JobUid, true)]
    [InlineData("another", false)]
    public async Task An_expired_result_stays_while_its_Job_exists(string listed, bool stays)
    {
        _servers.Respond("s", HttpStatusCode.OK, $$"""{"jobs":["{{listed}}"]}""");
        await ExpireAsync();
        Assert.Equal(stays, Directory.Exists(_result));
    }

    [Theory]
    [InlineData(HttpStatusCode.Forbidden)]
    [InlineData(HttpStatusCode.NotFound)]
    public async Task An_expired_result_stays_if_the_server_does_not_list_the_Jobs(HttpStatusCode code)
    {
        _servers.Respond("s", code, "");
        await Assert.ThrowsAsync<ApiException>(ExpireAsync);
        Assert.True(Directory.Exists(_result));
    }

    private async Task ExpireAsync()
    {
        var store = new ResultStore(_scratch.DirectoryPath, limitBytes: 1_000_000, TimeProvider.System);
        store.Load();
        using var connection = new ApiConnection(ClientConfig.ForToken("https://s", "t"), _servers);
        var retention = new ResultRetention(store, _scratch.DirectoryPath, connection, events: null!, tasks: null!);
        await retention.ExpireAsync(
            "team", [Assert.Single(store.Expired()).Result], TestContext.Current.CancellationToken);
    }
}
