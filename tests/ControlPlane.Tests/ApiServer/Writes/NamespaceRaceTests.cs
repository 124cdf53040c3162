using System.Text;
using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.ConfigMaps;
using ControlPlane.ApiServer.Hosting;
using ControlPlane.Harness;

namespace ControlPlane.Tests.ApiServer.Writes;

public sealed class NamespaceRaceTests
{
    [Fact]
    public async Task An_object_is_created_once_and_warned_about_once_when_its_namespace_is_written_at_the_same_moment()
    {
        var clock = new ConflictInjectingClock("/registry/core/namespaces/default");
        await using var host = await ApiServerHost.StartAsync(
            ServerFixture.Options() with { Time = clock }, clock.Store, CancellationToken.None);
        await host.Ready.OrTimeoutAsync();
        using var client = new HttpClient { BaseAddress = host.Addresses[0] };
        client.DefaultRequestHeaders.Authorization = new("Bearer", ServerFixture.AdminToken);
        // The clock is read between the namespace check and the commit.
        clock.ConflictsLeft = 3;
        using var body = new StringContent("""{"metadata":{"name":"j"},"spec":{"template":{"spec":{"hostUsers":false,"restartPolicy":"Never","containers":[{"name":"c","image":"i"}]}}}}""", Encoding.UTF8, "application/json");
        using var response = await client.PostAsync("/apis/batch/v1/namespaces/default/jobs", body);
        var job = JsonNode.Parse(await response.Content.ReadAsStringAsync())!;
        Assert.True((int)response.StatusCode == 201, job.ToJsonString());
        Assert.Equal(0, clock.ConflictsLeft);
        Assert.Single(response.Headers.GetValues("Warning"));
        Assert.Equal(
            job["metadata"]!["uid"]!.ToString(),
            job["spec"]!["selector"]!["matchLabels"]!["batch.kubernetes.io/controller-uid"]!.ToString());
    }

    [Fact]
    public async Task An_object_whose_namespace_changes_all_the_time_is_rejected_in_the_end()
    {
        var clock = new ConflictInjectingClock("/registry/core/namespaces/default");
        await using var host = await ApiServerHost.StartAsync(
            ServerFixture.Options() with { Time = clock }, clock.Store, CancellationToken.None);
        await host.Ready.OrTimeoutAsync();
        clock.ConflictsLeft = int.MaxValue;
        var rejection = await Assert.ThrowsAsync<ApiException>(() => host.Client.CreateAsync(
            ConfigMap.Resource, "default", """{"metadata":{"name":"a"}}"""u8.ToArray(), new(), CancellationToken.None));
        clock.ConflictsLeft = 0;
        Assert.Equal(
            "configmaps \"a\" was not created: its namespace is being modified concurrently; try again",
            rejection.Message);
        Assert.Equal(1, rejection.Status.Details!.RetryAfterSeconds);
    }
}
