using System.Net;
using System.Net.Sockets;
using System.Text;
using ControlPlane.Conformance.Differential;
using ControlPlane.Harness;

namespace ControlPlane.Conformance.Scheduling;

/// <summary>Runs unmodified Mesos client libraries against <c>--mesos-listen</c>.</summary>
public sealed class MesosClientTests : IDisposable
{
    private const string GoPath = "/usr/share/gocode";
    private const string Account = "/api/v1/namespaces/default/serviceaccounts";

    private readonly Scratch _scratch = new();

    public void Dispose() => _scratch.Dispose();

    [SlowFact]
    public async Task The_npm_client_launches_resubscribes_reconciles_kills_and_tears_down()
    {
        var node = NodeClient.Find("mesos-framework");
        await using var servers = await StartAsync(1);
        var (url, token) = await PrepareAsync(servers, 0);
        await using var framework = node.Start(_scratch.DirectoryPath, "mesos.mjs", url, token, "200");
        await FinishesAsync(framework, servers, 0);
        await RejectsBadCallsAsync(url, token, servers);
    }

    [SlowFact]
    [Trait("Suite", "Long")]
    [Trait("Part", "mesos")]
    public async Task The_Go_client_follows_redirects_and_keeps_its_tasks_when_the_leader_is_killed()
    {
        Assert.SkipUnless(
            Directory.Exists($"{GoPath}/src/github.com/mesos"), "golang-github-mesos-mesos-go-dev is not installed");
        var built = await BinaryProcess.RunAsync(KubernetesTools.Require("go"), _scratch.DirectoryPath,
            new Dictionary<string, string> { ["GOPATH"] = GoPath, ["GO111MODULE"] = "off", ["CGO_ENABLED"] = "0" },
            ["build", "-o", "mesos", $"{Repository.Root}/tests/ControlPlane.Conformance/go/mesos.go"]);
        Assert.True(built.ExitCode == 0, built.ToString());
        await using var servers = await StartAsync(3);
        var leader = await servers.LeaderAsync();
        var follower = (leader + 1) % 3;
        var (url, token) = await PrepareAsync(servers, follower);
        await using var framework =
            BinaryProcess.Start(_scratch["mesos"], _scratch.DirectoryPath, null, [url, token, "200"]);
        await framework.WaitForLineAsync("running 200");
        leader = await servers.LeaderAsync();
        await servers.KillAsync(leader);
        await FinishesAsync(framework, servers, follower);
    }

    private Task<ServerGroup> StartAsync(int count) =>
        ServerGroup.StartAsync(_scratch, count, null, "--mesos-listen", "127.0.0.1:0");

    private static async Task<(string Url, string Token)> PrepareAsync(ServerGroup servers, int index)
    {
        servers.StartAgent(index, "--simulated-nodes", "12", "--simulated-run-seconds", "3600");
        await servers.Agent!.WaitForLineAsync("Ready: ");
        using var cluster = new JsonCluster(servers.KubeConfig(index));
        await cluster.CreateAsync(Account, "metadata: {name: scheduler}");
        await cluster.CreateAsync("/apis/rbac.authorization.k8s.io/v1/namespaces/default/rolebindings", """
            metadata: {name: scheduler}
            roleRef: {kind: ClusterRole, name: "controlplane:framework"}
            subjects: [{kind: ServiceAccount, name: scheduler}]
            """);
        var issued = await cluster.CreateAsync($"{Account}/scheduler/token", "spec: {}");
        var line = await servers.Server(index).WaitForLineAsync("Mesos: ");
        return (line.Split("Mesos: ")[1].Trim(), issued.Text("status", "token"));
    }

    private static async Task FinishesAsync(BinaryProcess framework, ServerGroup servers, int index)
    {
        foreach (var step in (string[])["running", "reconciled", "killed"])
        {
            await framework.WaitForLineAsync($"{step} 200");
        }

        Assert.True(await framework.WaitForExitAsync() == 0, framework.Output);
        using var cluster = new JsonCluster(servers.KubeConfig(index));
        foreach (var path in (string[])
            ["/apis/controlplane.dev/v1/frameworks", "/apis/controlplane.dev/v1/offers", "/api/v1/pods"])
        {
            await cluster.UntilAsync(path, list => list.Count("items") == 0);
        }
    }

    private static async Task RejectsBadCallsAsync(string url, string token, ServerGroup servers)
    {
        const string Subscribe = """{"type":"SUBSCRIBE","subscribe":{"framework_info":{}}}""";
        using var http = new HttpClient();
        using var cluster = new JsonCluster(servers.KubeConfig(0));
        var powerless = (await cluster.CreateAsync($"{Account}/default/token", "spec: {}")).Text("status", "token");
        Assert.Equal(HttpStatusCode.Unauthorized, (await PostAsync("wrong", Subscribe)).StatusCode);
        Assert.Equal(HttpStatusCode.Forbidden, (await PostAsync(powerless, Subscribe)).StatusCode);
        Assert.Equal(HttpStatusCode.BadRequest, (await PostAsync(token, "{")).StatusCode);
        Assert.Equal(
            HttpStatusCode.RequestEntityTooLarge, (await PostAsync(token, new(' ', (3 << 20) + 1))).StatusCode);

        using var stream = await SubscribeAsync(new(url), CredentialsOf(token), Subscribe);
        Assert.Equal("HTTP/1.1 200 OK", await stream.ReadLineAsync().OrTimeoutAsync());
        await cluster.DeleteAsync($"{Account}/scheduler");
        var response = await stream.ReadToEndAsync().OrTimeoutAsync();
        Assert.Matches("SUBSCRIBED(?s).*ERROR.*was deleted", response);

        // Some clients need each record in a chunk of its own.
        Assert.Matches(@"\r\n\r\n([0-9a-f]+\r\n\d+\n\{[^\r\n]*\}\r\n)+0\r\n\r\n\z", response);

        Task<HttpResponseMessage> PostAsync(string password, string body) => http.SendAsync(
            new(HttpMethod.Post, url)
            {
                Headers = { Authorization = new("Basic", CredentialsOf(password)) },
                Content = new StringContent(body, Encoding.UTF8, "application/json"),
            },
            HttpCompletionOption.ResponseHeadersRead);
    }

    private static string CredentialsOf(string password) =>
        Convert.ToBase64String(Encoding.UTF8.GetBytes($":{password}"));

    /// <summary>Returns the raw response, with the headers of its chunks.</summary>
    private static async Task<StreamReader> SubscribeAsync(Uri url, string credentials, string call)
    {
        var socket = new Socket(SocketType.Stream, ProtocolType.Tcp);
        await socket.ConnectAsync(url.Host, url.Port);
        var request = $"POST {url.AbsolutePath} HTTP/1.1\r\nHost: {url.Authority}\r\nConnection: close\r\n"
            + $"Authorization: Basic {credentials}\r\nContent-Type: application/json\r\n"
            + $"Content-Length: {call.Length}\r\n\r\n{call}";
        await socket.SendAsync(Encoding.ASCII.GetBytes(request));
        return new(new NetworkStream(socket, ownsSocket: true));
    }
}
