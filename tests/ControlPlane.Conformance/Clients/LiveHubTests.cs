namespace ControlPlane.Conformance.Clients;

/// <summary>Tests the live hub with the official JavaScript SignalR client on Node.js.</summary>
public sealed class LiveHubTests(DevServer server) : IClassFixture<DevServer>
{
    [Theory]
    [InlineData("json")]
    [InlineData("messagepack")]
    public async Task A_watch_shows_a_snapshot_then_changes_and_resumes_without_gap_or_repeat(string protocol)
    {
        var node = NodeClient.Find("@microsoft/signalr");
        var kubectl = await Kubectl.FindAsync(Kubectl.Newest, server.KubeConfig, server.Scratch);
        var space = "hub-" + protocol;
        await kubectl.OkAsync("create", "namespace", space);
        await kubectl.OkAsync("-n", space, "create", "configmap", "before");

        var pki = server.Scratch["data/pki"];
        await using var client = node.Start(server.Scratch.DirectoryPath, "watch-hub.mjs",
            server.Url, $"{pki}/ca.crt", $"{pki}/admin.crt", $"{pki}/admin.key", space, protocol);
        await client.WaitForLineAsync("ADDED before ");
        await client.WaitForLineAsync("BOOKMARK - ");

        await kubectl.OkAsync("-n", space, "create", "configmap", "during");
        await client.WaitForLineAsync("ADDED during ");
        await kubectl.OkAsync("-n", space, "label", "configmap", "during", "a=b");
        await client.WaitForLineAsync("MODIFIED during ");

        client.WriteLine("disconnect");
        await client.WaitForLineAsync("disconnected");
        await kubectl.OkAsync("-n", space, "create", "configmap", "away");
        await kubectl.OkAsync("-n", space, "delete", "configmap", "during");
        client.WriteLine("connect");
        await client.WaitForLineAsync("ADDED away ");
        await client.WaitForLineAsync("DELETED during ");
        client.WriteLine("end");
        await client.WaitForExitAsync();

        Assert.Single(client.Output.Split('\n'), line => line.StartsWith("ADDED before "));
        Assert.Single(client.Output.Split('\n'), line => line.StartsWith("ADDED away "));
        Assert.DoesNotContain("ERROR", client.Output);
    }
}
