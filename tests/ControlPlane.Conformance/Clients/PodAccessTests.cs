using System.Net;
using System.Net.WebSockets;
using System.Text;
using System.Text.Json.Nodes;
using ControlPlane.Client.Configuration;
using ControlPlane.Client.Http;
using ControlPlane.Harness;
using k8s;
using k8s.Models;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Http;

namespace ControlPlane.Conformance.Clients;

/// <summary>
/// Tests exec, logs, port forwarding and proxies as client libraries use them. The pod shares the host's network, so a
/// web server in this process acts as the pod's.
/// </summary>
public sealed class PodAccessTests(DevServer server) : IClassFixture<DevServer>, IAsyncLifetime
{
    private readonly string _name = $"web-{Guid.NewGuid():N}"[..12];
    private Kubernetes _client = null!;
    private HttpClient _http = null!;
    private WebApplication _backend = null!;
    private V1Pod _pod = null!;
    private int _port;

    private string PodPath => $"/api/v1/namespaces/default/pods/{_name}";

    public async ValueTask InitializeAsync()
    {
        await server.Process.WaitForLineAsync("export ");
        _client = new(KubernetesClientConfiguration.BuildConfigFromConfigFile(server.KubeConfig));
        var tls = ClientTls.Of(KubeConfig.Load(server.KubeConfig).Resolve());
        _http = new(new SocketsHttpHandler { SslOptions = tls, AllowAutoRedirect = false })
        {
            BaseAddress = new(server.Url),
        };
        var builder = WebApplication.CreateEmptyBuilder(new());
        builder.WebHost.UseKestrelCore().ConfigureKestrel(kestrel => kestrel.Listen(IPAddress.Any, 0));
        _backend = builder.Build();
        _backend.UseWebSockets().Run(RespondAsync);
        await _backend.StartAsync();
        _port = new Uri(_backend.Urls.First()).Port;
        await _client.CoreV1.CreateNamespacedPodAsync(KubernetesYaml.Deserialize<V1Pod>($$"""
            metadata: {name: {{_name}}, labels: {app: {{_name}} } }
            spec:
              terminationGracePeriodSeconds: 0
              containers:
              - {name: c, image: i, command: [sh, -c, "echo up; sleep 600"], ports: [{containerPort: {{_port}} }]}
            """), "default");
        _pod = await Eventually.BecomesAsync(() => _client.CoreV1.ReadNamespacedPodAsync(_name, "default"),
            pod => pod.Status.Phase == "Running");
    }

    public async ValueTask DisposeAsync()
    {
        await _client.CoreV1.DeleteNamespacedPodAsync(_name, "default");
        await _backend.DisposeAsync();
        _http.Dispose();
        _client.Dispose();
    }

    [Fact]
    public async Task Exec_and_logs_speak_every_websocket_protocol()
    {
        var command = Uri.EscapeDataString("head -c 100000 | wc -c; echo unwanted >&2; exit 3");
        foreach (var protocol in (string[])["", "channel.k8s.io", "base64.channel.k8s.io", "v4.channel.k8s.io",
            "v4.base64.channel.k8s.io", "v5.channel.k8s.io"])
        {
            using var socket = await ConnectAsync(protocol,
                $"{PodPath}/exec?command=sh&command=-c&command={command}&stdin=1&stdout=1&container=c&container=c");
            var isBase64 = protocol.Contains("base64");
            await socket.SendAsync(
                isBase64 ? Encoding.ASCII.GetBytes($"0{Convert.ToBase64String(new byte[100_000])}") : new byte[100_001],
                isBase64 ? WebSocketMessageType.Text : WebSocketMessageType.Binary, true, CancellationToken.None);
            var channels = (await ReadAllAsync(socket)).ToLookup(message => message[0] - (isBase64 ? '0' : 0),
                message => Decode(message[1..], isBase64));
            Assert.Equal("100000\n", string.Concat(channels[1]));
            Assert.Empty(channels[2]);
            var result = Assert.Single(channels[3]);
            Assert.Equal("command terminated with non-zero exit code: exit status 3",
                protocol.StartsWith('v') ? JsonNode.Parse(result)!["message"]!.ToString() : result);
        }

        await Eventually.BecomesAsync(() => _http.GetStringAsync($"{PodPath}/log"), log => log == "up\n");
        foreach (var protocol in (string[])["", "binary.k8s.io", "base64.binary.k8s.io"])
        {
            using var socket = await ConnectAsync(protocol, $"{PodPath}/log");
            var messages = await ReadAllAsync(socket);
            Assert.Equal("up\n", string.Concat(messages.Select(one => Decode(one, protocol.Contains("base64")))));
        }
    }

    [Fact]
    public async Task The_dotnet_client_forwards_ports_and_gets_an_error_for_a_closed_one()
    {
        var closed = Harness.Scratch.FreePorts(1)[0];
        using var socket = await _client.WebSocketNamespacedPodPortForwardAsync(
            _name, "default", [_port, closed], "v4.channel.k8s.io");
        await socket.SendAsync((byte[])[0, .. "GET /forwarded HTTP/1.0\r\n\r\n"u8], WebSocketMessageType.Binary, true,
            CancellationToken.None);
        var channels = (await ReadAllAsync(socket)).ToLookup(message => (int)message[0], message => message[1..]);
        Assert.Equal([_port, _port, closed, closed],
            Enumerable.Range(0, 4).Select(channel => (int)BitConverter.ToUInt16(channels[channel].First())));
        Assert.EndsWith("GET /forwarded ", string.Concat(channels[0].Skip(1).Select(Encoding.UTF8.GetString)));
        Assert.StartsWith($"error forwarding port {closed}", Encoding.UTF8.GetString(channels[3].Last()));
    }

    [Fact]
    public async Task Pods_services_and_nodes_are_proxied()
    {
        await _client.CoreV1.CreateNamespacedServiceAsync(KubernetesYaml.Deserialize<V1Service>($$"""
            metadata: {name: {{_name}} }
            spec: {selector: {app: {{_name}} }, ports: [{name: http, port: 80, targetPort: {{_port}} }]}
            """), "default");
        var service = $"/api/v1/namespaces/default/services/{_name}";
        var node = $"/api/v1/nodes/{_pod.Spec.NodeName}";
        await Eventually.BecomesAsync(
            () => _http.GetAsync($"{service}/proxy/"), response => response.IsSuccessStatusCode);
        foreach (var target in (string[])[PodPath, $"{PodPath}:{_port}", $"{service}:80", $"{service}:http",
            $"{node}:{_port}"])
        {
            using var response = await _http.PutAsync($"{target}/proxy/a%20b/c?q=1", new StringContent("body"));
            Assert.Equal("PUT /a%20b/c?q=1 body", await response.Content.ReadAsStringAsync());
        }

        Assert.Equal($"{PodPath}/proxy/", $"{(await _http.GetAsync($"{PodPath}/proxy")).Headers.Location}");
        Assert.Equal($"{PodPath}/proxy/new", $"{(await _http.GetAsync($"{PodPath}/proxy/old")).Headers.Location}");
        Assert.Equal($"<a href=\"{service}/proxy/next\"><a href=\"http://127.0.0.1:9100/\">",
            await _http.GetStringAsync($"{service}/proxy/page"));
        using var options = await _http.SendAsync(new(HttpMethod.Options, $"{PodPath}/proxy/a"));
        Assert.Equal("OPTIONS /a ", await options.Content.ReadAsStringAsync());
        Assert.Equal(HttpStatusCode.ServiceUnavailable, (await _http.GetAsync($"{service}:81/proxy/")).StatusCode);
        Assert.Equal(HttpStatusCode.BadRequest, (await _http.GetAsync($"{PodPath}:nope/proxy/")).StatusCode);
        using var socket = await ConnectAsync("", $"{PodPath}/proxy/socket");
        Assert.Equal("upgraded", Encoding.UTF8.GetString(Assert.Single(await ReadAllAsync(socket))));

        Assert.Equal("ok", await _http.GetStringAsync($"{node}/proxy/healthz"));
        var summary = await _http.GetStringAsync($"{node}/proxy/stats/summary");
        Assert.Contains($"\"name\":\"{_name}\"", summary);
        Assert.Matches("\"usageBytes\":[1-9].*\"rssBytes\":[1-9]", summary);
        Assert.Matches("\nnode_cpu_usage_seconds_total [1-9]",
            await _http.GetStringAsync($"{node}/proxy/metrics/resource"));
        Assert.Matches($"set_bytes{{container=\"c\",image=\"i\",namespace=\"default\",pod=\"{_name}\"}} [1-9]",
            await _http.GetStringAsync($"{node}/proxy/metrics/cadvisor"));
    }

    private static async Task RespondAsync(HttpContext http)
    {
        if (http.WebSockets.IsWebSocketRequest)
        {
            using var socket = await http.WebSockets.AcceptWebSocketAsync();
            await socket.SendAsync("upgraded"u8.ToArray(), WebSocketMessageType.Text, true, http.RequestAborted);
            await socket.CloseAsync(WebSocketCloseStatus.NormalClosure, null, http.RequestAborted);
            return;
        }

        if (http.Request.Path == "/page")
        {
            var page = "<a href=\"/next\"><a href=\"http://127.0.0.1:9100/\">";
            http.Response.ContentType = "text/html; charset=utf-8";
            http.Response.ContentLength = page.Length;
            await http.Response.WriteAsync(page);
            return;
        }

        if (http.Request.Path == "/old") http.Response.Redirect("/new");
        var body = await new StreamReader(http.Request.Body).ReadToEndAsync();
        await http.Response.WriteAsync($"{http.Request.Method} {http.Request.Path}{http.Request.QueryString} {body}");
    }

    private async Task<ClientWebSocket> ConnectAsync(string protocol, string path)
    {
        var socket = new ClientWebSocket();
        if (protocol.Length > 0) socket.Options.AddSubProtocol(protocol);
        // Go's x/net/websocket always sends an Origin header.
        socket.Options.SetRequestHeader("Origin", "http://localhost");
        await socket.ConnectAsync(new($"wss://{_http.BaseAddress!.Authority}{path}"), _http, CancellationToken.None);
        return socket;
    }

    private static string Decode(byte[] bytes, bool isBase64) =>
        Encoding.UTF8.GetString(isBase64 ? Convert.FromBase64String(Encoding.ASCII.GetString(bytes)) : bytes);

    private static async Task<List<byte[]>> ReadAllAsync(WebSocket socket)
    {
        using var deadline = TestTimeout.CreateSource();
        var messages = new List<byte[]>();
        var buffer = new byte[1 << 16];
        for (var length = 0; ;)
        {
            var part = await socket.ReceiveAsync(buffer.AsMemory(length), deadline.Token);
            if (part.MessageType == WebSocketMessageType.Close) break;
            length += part.Count;
            if (!part.EndOfMessage) continue;
            messages.Add(buffer[..length]);
            length = 0;
        }

        await socket.CloseOutputAsync(WebSocketCloseStatus.NormalClosure, null, deadline.Token);
        return messages;
    }
}
