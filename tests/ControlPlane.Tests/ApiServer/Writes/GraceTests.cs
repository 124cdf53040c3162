using System.Globalization;

namespace ControlPlane.Tests.ApiServer.Writes;

public sealed class GraceTests(ServerFixture server) : IClassFixture<ServerFixture>
{
    [Fact]
    public async Task An_endless_grace_is_a_century_and_a_shorter_one_may_follow()
    {
        var @namespace = await server.NewNamespaceAsync();
        var pods = $"/api/v1/namespaces/{@namespace}/pods";
        const string Pod =
            """{"metadata":{"name":"p"},"spec":{"nodeName":"n1","terminationGracePeriodSeconds":9223372036854775807,"containers":[{"name":"c","image":"i"}]}}""";
        Assert.Equal(201, (await server.SendAsync("POST", pods, Pod)).Code);
        var (code, waiting) = await server.SendAsync("DELETE", $"{pods}/p");
        Assert.True(code == 200, waiting?.ToJsonString());
        var end = DateTimeOffset.Parse((string)waiting!["metadata"]!["deletionTimestamp"]!,
            CultureInfo.InvariantCulture);
        Assert.InRange((end - DateTimeOffset.UtcNow).TotalDays, 36_500, 36_600);

        (code, waiting) = await server.SendAsync("DELETE", $"{pods}/p?gracePeriodSeconds=600");
        Assert.True(code == 200, waiting?.ToJsonString());
        end = DateTimeOffset.Parse((string)waiting!["metadata"]!["deletionTimestamp"]!, CultureInfo.InvariantCulture);
        Assert.InRange((end - DateTimeOffset.UtcNow).TotalSeconds, 0, 601);
    }
}
