using System.Net;
using System.Net.Http.Headers;
using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds;
using ControlPlane.Harness;
using k8s;

namespace ControlPlane.Conformance.Differential;

/// <summary>A response of either server.</summary>
internal sealed record Response(int Code, JsonObject Body)
{
    public IReadOnlyList<string> Warnings { get; init; } = [];

    public bool IsSuccess => Code is >= 200 and < 300;

    public override string ToString() => IsSuccess ? $"{Code}" : $"{Code} {Body.Text("message").Split('\n')[0]}";
}

/// <summary>A <c>controlplane server</c> without nodes and a real kube-apiserver without controllers. They share
/// certificates, so one client reaches both.</summary>
/// <param name="flags">Further flags that both servers take.</param>
internal sealed class ServerPair(params string[] flags) : IAsyncDisposable
{
    public const string Namespace = "differential";

    private readonly Scratch _scratch = new();
    private readonly Stack<IAsyncDisposable> _processes = [];
    private readonly int[] _ports = Scratch.FreePorts(2);
    private Kubernetes? _client;
    private Task? _launch;

    /// <summary>The path of the kubeconfig for our server.</summary>
    public string KubeConfig => _scratch["s/kubeconfig"];

    /// <summary>Starts both servers on the first call. Skips the test if kube-apiserver is missing.</summary>
    public Task StartAsync()
    {
        var apiServer = KubernetesTools.Require("kube-apiserver");
        Assert.SkipWhen(EtcdServer.Binary is null, "etcd is not on the PATH");
        return _launch ??= LaunchAsync(apiServer);
    }

    /// <summary>Writes a kubeconfig for kube-apiserver, and returns its path.</summary>
    public string WriteRealKubeConfig()
    {
        var ours = File.ReadAllText(_scratch["s/kubeconfig"]);
        Assert.Contains($":{_ports[1]}", ours);
        File.WriteAllText(_scratch["real.kubeconfig"], ours.Replace($":{_ports[1]}", $":{_ports[0]}"));
        return _scratch["real.kubeconfig"];
    }

    public static ResourceDescriptor ResourceOf(JsonObject document) =>
        KindTable.Served.Get(GroupVersionKind.From(document.Text("apiVersion"), document.Text("kind")));

    /// <summary>Sends the same request to both servers. A PATCH is a merge patch, or a JSON patch if it is a list.
    /// </summary>
    /// <param name="type">Overrides the Content-Type.</param>
    public Task<(Response Real, Response Ours)> SendAsync(
        HttpMethod method, string path, JsonNode? body, string? type = null, (string, string)[]? headers = null)
    {
        type ??= method != HttpMethod.Patch ? "application/json"
            : body is JsonArray ? "application/json-patch+json"
            : "application/merge-patch+json";
        return SendTextAsync(method, path, body?.ToJsonString(), type, headers);
    }

    public async Task<(Response Real, Response Ours)> SendTextAsync(
        HttpMethod method, string path, string? body, string type, (string, string)[]? headers = null)
    {
        var both = await Task.WhenAll(_ports.Select(port => SendAsync(port, method, path, body, type, headers)));
        return (both[0], both[1]);
    }

    /// <summary>Sends each server its own JSON body or merge patch, for UIDs and resource versions.</summary>
    public async Task<(Response Real, Response Ours)> SendEachAsync(
        HttpMethod method, string path, JsonNode real, JsonNode ours)
    {
        var type = method == HttpMethod.Patch ? "application/merge-patch+json" : "application/json";
        return (await SendAsync(_ports[0], method, path, real.ToJsonString(), type),
            await SendAsync(_ports[1], method, path, ours.ToJsonString(), type));
    }

    /// <summary>Gets a path of its own from each server, for resource versions.</summary>
    public async Task<(Response Real, Response Ours)> GetEachAsync(string real, string ours) =>
        (await SendAsync(_ports[0], HttpMethod.Get, real, null, ""),
            await SendAsync(_ports[1], HttpMethod.Get, ours, null, ""));

    /// <summary>Sends a request to one server, and returns once the response's headers have arrived.</summary>
    /// <param name="type">The media type of the body, and the only one that is accepted.</param>
    public async Task<HttpResponseMessage> SendRawAsync(
        bool isReal, HttpMethod method, string path, string type, byte[]? body = null)
    {
        using var request = new HttpRequestMessage(method, $"https://127.0.0.1:{_ports[isReal ? 0 : 1]}{path}");
        request.Headers.Add("Accept", type);
        if (body is not null) request.Content = new ByteArrayContent(body) { Headers = { ContentType = new(type) } };
        return await _client!.HttpClient.SendAsync(request, HttpCompletionOption.ResponseHeadersRead);
    }

    /// <summary>Asks both servers whom a bearer token authenticates.</summary>
    public async Task<(Response Real, Response Ours)> ReviewSelfAsync(string token)
    {
        var config = KubernetesClientConfiguration.BuildConfigFromConfigFile(_scratch["s/kubeconfig"]);
        using var client = new Kubernetes(new() { Host = config.Host, SslCaCerts = config.SslCaCerts });
        var both = await Task.WhenAll(_ports.Select(port => SendAsync(
            port, HttpMethod.Post, "/apis/authentication.k8s.io/v1/selfsubjectreviews", "{}", "application/json",
            [("Authorization", $"Bearer {token}")], client)));
        return (both[0], both[1]);
    }

    /// <summary>Defines a namespaced kind with the version v1, unless it exists, and returns its path.</summary>
    public async Task<string> DefineAsync(string group, string kind, string schema)
    {
        var plural = $"{kind.ToLowerInvariant()}s";
        var (real, ours) = await SendAsync(HttpMethod.Post, "/apis/apiextensions.k8s.io/v1/customresourcedefinitions",
            Seeds.Parse($"{{metadata: {{name: {plural}.{group}}}, spec: {{group: {group}, scope: Namespaced, names: "
                + $"{{plural: {plural}, kind: {kind}}}, versions: [{{name: v1, served: true, storage: true, "
                + $"schema: {{openAPIV3Schema: {schema}}}}}]}}}}"));
        Assert.True(real.Code is 201 or 409 && ours.Code == real.Code, $"{real} there, {ours} here");
        var path = $"/apis/{group}/v1/namespaces/{Namespace}/{plural}";
        await Eventually.BecomesAsync(() => SendAsync(HttpMethod.Get, path, null), both => both.Real.IsSuccess);
        return path;
    }

    /// <summary>Starts kube-controller-manager with only some controllers. The caller disposes it.</summary>
    public BinaryProcess StartRealControllers(string[] controllers, params string[] options) => BinaryProcess.Start(
        KubernetesTools.Require("kube-controller-manager"), _scratch.DirectoryPath, null,
        [$"--kubeconfig={WriteRealKubeConfig()}", $"--controllers={string.Join(',', controllers)}", "--secure-port=0",
            "--leader-elect=false", .. options]);

    public async Task CreateAsync(JsonObject document)
    {
        var (real, ours) = await SendAsync(HttpMethod.Post, ResourceOf(document).Path(Namespace), document);
        // Our controllers may have created it first.
        Assert.True(real.IsSuccess && (ours.IsSuccess || ours.Code == 409), $"{document}\nreal: {real}\nours: {ours}");
    }

    public async ValueTask DisposeAsync()
    {
        _client?.Dispose();
        foreach (var process in _processes) await process.DisposeAsync();
        _scratch.Dispose();
    }

    private async Task LaunchAsync(string apiServer)
    {
        var etcd = await EtcdServer.StartAsync(_scratch["etcd"]);
        _processes.Push(etcd);
        var ours = BinaryProcess.Start(_scratch.DirectoryPath,
            [
                .. $"server --name s --data s --listen 127.0.0.1:{_ports[1]}".Split(' '), .. flags,

                // Otherwise our stateless pods get a shorter toleration than those of Kubernetes.
                "--default-unreachable-toleration-seconds", "300",
            ]);
        _processes.Push(ours);
        await ours.WaitForLineAsync("Ready: ");
        var real = BinaryProcess.Start(apiServer, _scratch.DirectoryPath, null, [.. $"""
            --etcd-servers={etcd.Url} --bind-address=127.0.0.1 --advertise-address=127.0.0.1 --secure-port={_ports[0]}
            --endpoint-reconciler-type=none --service-cluster-ip-range=10.96.0.0/16 --allow-privileged
            --tls-cert-file=s/pki/server.crt --tls-private-key-file=s/pki/server.key --client-ca-file=s/pki/ca.crt
            --service-account-key-file=s/pki/server.crt --service-account-signing-key-file=s/pki/server.key
            --service-account-issuer=https://kubernetes.default.svc --authorization-mode=RBAC
            """.Split(' ', '\n'), .. flags]);
        _processes.Push(real);
        await real.WaitForLineAsync("Serving securely");
        _client = new(KubernetesClientConfiguration.BuildConfigFromConfigFile(_scratch["s/kubeconfig"]));
        await Eventually.BecomesAsync(
            () => SendAsync(_ports[0], HttpMethod.Get, "/api/v1/namespaces/default/services/kubernetes", null, ""),
            response => response.IsSuccess);
        await CreateAsync(Seeds.Parse($"{{apiVersion: v1, kind: Namespace, metadata: {{name: {Namespace}}}}}"));
        await CreateAsync(Seeds.Parse("{apiVersion: v1, kind: ServiceAccount, metadata: {name: default}}"));
        // Only our server starts with a default StorageClass and a default IngressClass.
        await SendAsync(HttpMethod.Delete, "/apis/storage.k8s.io/v1/storageclasses/local", null);
        await SendAsync(HttpMethod.Patch, "/api/v1/namespaces/kube-system/configmaps/controlplane-features",
            Seeds.Parse("{data: {ingress: 'false'}}"));
        await SendAsync(HttpMethod.Delete, "/apis/networking.k8s.io/v1/ingressclasses/controlplane", null);
    }

    private async Task<HttpResponseMessage> SendAsync(HttpClient client, HttpRequestMessage request)
    {
        try
        {
            return await client.SendAsync(request);
        }
        catch (HttpRequestException closed)
            when (closed.HttpRequestError == HttpRequestError.ResponseEnded && request.RequestUri!.Port == _ports[0])
        {
            // kube-apiserver closes the connection when a handler panics, as on some JSON patches.
            return new(HttpStatusCode.InternalServerError);
        }
    }

    private async Task<Response> SendAsync(int port, HttpMethod method, string path, string? json, string type,
        (string, string)[]? headers = null, Kubernetes? client = null)
    {
        using var request = new HttpRequestMessage(method, $"https://127.0.0.1:{port}{path}");
        foreach (var (name, value) in headers ?? []) request.Headers.Add(name, value);
        if (json is not null) request.Content = new StringContent(json, new MediaTypeHeaderValue(type));
        using var response = await SendAsync((client ?? _client!).HttpClient, request);
        var text = await response.Content.ReadAsStringAsync();
        return new((int)response.StatusCode, text is ['{', ..] ? JsonNode.Parse(text)!.AsObject() : [])
        {
            Warnings = response.Headers.NonValidated.TryGetValues("Warning", out var warnings) ? [.. warnings] : [],
        };
    }
}
