using System.Net;
using System.Text;
using System.Text.Json.Nodes;
using ControlPlane.Agent.Pods;
using ControlPlane.Agent.Pods.Environments;
using ControlPlane.Agent.Volumes;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Client.Configuration;
using ControlPlane.Client.Http;
using ControlPlane.Harness;
using ControlPlane.Tests.InMemory;
using Microsoft.Extensions.Time.Testing;

namespace ControlPlane.Tests.Agent.Volumes;

public sealed class TokenVolumeTests : IDisposable
{
    private static readonly Container Main = new() { Name = "c" };

    private static readonly Volume Projected = new()
    {
        Name = "v",
        Projected = new() { Sources = [new() { ServiceAccountToken = new("t", "vault", ExpirationSeconds: 1000) }] },
    };

    private readonly Scratch _scratch = new();
    private readonly FakeTimeProvider _time = new();
    private readonly FakeServer _server = new();

    private bool _hasRun;

    private Pod _pod = new()
    {
        Metadata = new() { Name = "p", Namespace = "shop", Uid = "u" },
        Spec = new() { ServiceAccountName = "robot", Containers = [Main] },
    };

    public void Dispose()
    {
        _server.Dispose();
        _scratch.Dispose();
    }

    [Fact]
    public async Task A_projected_token_has_its_path_and_audience_and_is_renewed_at_80_percent_of_its_lifetime()
    {
        Assert.Equal("token-1", await TokenAsync());
        Assert.Equal("vault", Assert.Single(_server.Spec.Texts("audiences")));
        Assert.Equal("u", _server.Spec.Text("boundObjectRef", "uid"));
        _time.Advance(TimeSpan.FromSeconds(799));
        Assert.Equal("token-1", await TokenAsync());
        _time.Advance(TimeSpan.FromSeconds(1));
        Assert.Equal("token-2", await TokenAsync());
    }

    [Theory]
    [InlineData(-3600, 800)]
    [InlineData(3600, 0)]
    public async Task A_step_of_the_clock_does_not_delay_a_renewal(int stepSeconds, int laterSeconds)
    {
        var time = new SteppingClock();
        using var connection = new ApiConnection(ClientConfig.ForToken("server.test", "agent"), _server);
        var tokens = new PodTokens(connection, _ => _scratch["cache"], _ => false, new NullPodEventRecorder(), time);
        var projection = Projected.Projected!.Sources[0].ServiceAccountToken!;
        Assert.Equal("token-1", (await tokens.GetAsync(_pod, projection, default)).Value);
        time.Step(TimeSpan.FromSeconds(stepSeconds));
        time.Advance(TimeSpan.FromSeconds(laterSeconds));
        Assert.Equal("token-2", (await tokens.GetAsync(_pod, projection, default)).Value);
    }

    [Fact]
    public async Task Without_a_server_a_new_pod_waits_and_a_restarted_agent_keeps_the_last_token()
    {
        _server.Status = HttpStatusCode.InternalServerError;
        await Assert.ThrowsAsync<SourceUnavailableException>(TokenAsync);
        _server.Status = HttpStatusCode.Created;
        Assert.Equal("token-1", await TokenAsync());
        _server.Status = HttpStatusCode.InternalServerError;
        _time.Advance(TimeSpan.FromSeconds(900));
        Assert.Equal("token-1", await TokenAsync());
    }

    [Fact]
    public async Task A_pod_from_an_agent_without_tokens_restarts_without_a_server()
    {
        _server.Status = HttpStatusCode.InternalServerError;
        _hasRun = true;
        Assert.Null(await FileAsync());
    }

    [Theory]
    [InlineData(HttpStatusCode.Forbidden)]
    [InlineData(HttpStatusCode.NotFound)]
    public async Task A_pod_starts_without_a_token_that_the_server_rejects_and_gets_it_later(HttpStatusCode status)
    {
        _server.Status = status;
        Assert.Null(await FileAsync());
        _server.Status = HttpStatusCode.Created;
        _time.Advance(TimeSpan.FromSeconds(10));
        Assert.Equal("token-1", await TokenAsync());
    }

    [Theory]
    [InlineData(null, null, "644")]
    [InlineData(101L, null, "600")]
    [InlineData(null, 7L, "600")]
    public async Task A_token_is_private_if_its_reader_is_known(long? user, long? group, string mode)
    {
        _pod = _pod with { Spec = _pod.Spec with { SecurityContext = new() { RunAsUser = user, FsGroup = group } } };
        var file = (await FileAsync())!;
        Assert.Equal((mode, user), (Convert.ToString((int)file.Mode, 8), file.Owner));
    }

    [Theory]
    [InlineData(null, "/data", true, true)]
    [InlineData(false, "/data", false, false)]
    [InlineData(true, TokenVolumes.MountPath + "/", false, false)]
    [InlineData(null, "/var/run", false, true)]
    [InlineData(null, "/run/secrets", true, false)]
    public void The_default_volume_yields_to_automountServiceAccountToken_and_to_the_pods_own_mounts(
        bool? automount, string mountPath, bool isReadOnly, bool isMounted) =>
        Assert.Equal(isMounted, TokenVolumes.IsWantedBy(
            _pod with { Spec = _pod.Spec with { AutomountServiceAccountToken = automount } },
            Main with { VolumeMounts = [new() { Name = "v", MountPath = mountPath, ReadOnly = isReadOnly }] }));

    private async Task<string> TokenAsync() => Encoding.UTF8.GetString((await FileAsync())!.Content);

    // Uses a new PodTokens each time, as after a restart of the agent.
    private async Task<VolumeFile?> FileAsync()
    {
        using var connection = new ApiConnection(ClientConfig.ForToken("server.test", "agent"), _server);
        var tokens = new PodTokens(connection, _ => _scratch["cache"], _ => _hasRun, new NullPodEventRecorder(), _time);
        var (files, _) = await TokenVolumes.FilesOfAsync(_pod, Projected, tokens, CancellationToken.None);
        return files.ToDictionary().GetValueOrDefault("t");
    }

    private sealed class FakeServer : HttpMessageHandler
    {
        private int _issued;

        public HttpStatusCode Status { get; set; } = HttpStatusCode.Created;

        public JsonObject? Spec { get; private set; }

        protected override async Task<HttpResponseMessage> SendAsync(
            HttpRequestMessage request, CancellationToken cancellationToken)
        {
            Assert.Equal("/api/v1/namespaces/shop/serviceaccounts/robot/token", request.RequestUri!.AbsolutePath);
            Spec = JsonNode.Parse(await request.Content!.ReadAsStringAsync(cancellationToken)).Object("spec");
            return new(Status)
            {
                Content = new StringContent(
                    Status == HttpStatusCode.Created ? $$"""{"status":{"token":"token-{{++_issued}}"} }""" : "no"),
            };
        }
    }
}
