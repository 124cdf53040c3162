using System.Collections.Immutable;
using System.Net;
using System.Text;
using System.Text.Json.Nodes;
using ControlPlane.Api.Control;
using ControlPlane.Api.Kinds.CustomResourceDefinitions;
using ControlPlane.Api.Kinds.Ingresses;
using ControlPlane.Api.Kinds.Leases;
using ControlPlane.Api.Kinds.Namespaces;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Kinds.Secrets;
using ControlPlane.ApiServer.Telemetry;
using ControlPlane.Controllers.Acme;
using ControlPlane.Controllers.Ingresses;
using ControlPlane.Controllers.Runtime;
using ControlPlane.Health.Surveys;
using ControlPlane.Tests.InMemory;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.Time.Testing;

namespace ControlPlane.Tests.Controllers.Acme;

/// <summary>Every round starts from the store alone, as a new leader does.</summary>
public sealed class AcmeOrderTests : IDisposable
{
    private readonly FakeTimeProvider _time = new(new DateTimeOffset(2030, 1, 1, 0, 0, 0, TimeSpan.Zero));
    private readonly TestApi _api;
    private readonly FakeCa _ca;
    private readonly List<IResource> _objects = [];
    private ImmutableDictionary<string, string> _settings = Map(AcmeSettings.DirectoryAnnotation, "https://ca.test/d");
    private ImmutableDictionary<string, string>? _proxyReport = Map(AcmeHost.ChallengesAnnotation, "");

    public AcmeOrderTests()
    {
        _api = new(_time);
        _ca = new(_time);
        _api.Create(Namespace.Resource, new() { ["metadata"] = new JsonObject { ["name"] = "kube-system" } });
    }

    public void Dispose() => _ca.Dispose();

    [Theory]
    [InlineData("/account", 1)]
    [InlineData("/new", 2)]
    [InlineData("/order", 1)]
    [InlineData("/authorization", 1)]
    [InlineData("/challenge", 1)]
    [InlineData("/finalize", 1)]
    [InlineData("/certificate", 1)]
    public async Task A_new_leader_finishes_an_order_whose_URL_was_stored(string lastRequest, int orderCount)
    {
        Add("blue", "a.test");
        _ca.Intercept = path => path == lastRequest ? throw new InvalidOperationException("killed") : null;
        await Assert.ThrowsAsync<InvalidOperationException>(RoundAsync);
        _ca.Intercept = _ => null;
        Assert.Equal(["a.test"], await RoundAsync());
        Assert.Equal(orderCount, _ca.OrderCount);
    }

    [Fact]
    public async Task A_certificate_is_renewed_after_two_thirds_of_each_lifetime()
    {
        Add("blue", "a.test");
        for (var i = 0; i < 3; i++)
        {
            Assert.Equal(["a.test"], await RoundAsync());
            _time.Advance(TimeSpan.FromDays(59));
            Assert.Empty(await RoundAsync());
            _time.Advance(TimeSpan.FromDays(1));
        }
    }

    [Theory]
    [InlineData(HttpStatusCode.TooManyRequests, 1)]
    [InlineData(HttpStatusCode.ServiceUnavailable, 0)]
    public async Task Retry_After_holds_even_if_a_user_asks_for_a_renewal(HttpStatusCode status, int othersIssued)
    {
        Add("blue", "a.test");
        var pause = TimeSpan.FromHours(3);
        _ca.Intercept = path => path == "/new" ? new(status) { Headers = { RetryAfter = new(pause) } } : null;
        Assert.Empty(await RoundAsync());
        Assert.Contains("retrying at 2030-01-01T03:00:00Z, as the CA asks", Assert.Single(Events()));
        _ca.Intercept = _ => null;
        Add("blue", "a.test", Map(AcmeHost.RenewAnnotation, "now"));
        Add("red", "b.test");
        _time.Advance(pause / 2);
        Assert.Equal(Enumerable.Repeat("b.test", othersIssued), await RoundAsync());
        _time.Advance(pause / 2);
        Assert.Contains("a.test", await RoundAsync());
    }

    [Theory]
    [InlineData("/d", "<html>", "not an ACME directory")]
    [InlineData("/authorization", """{"status":"invalid"}""", "validation failed")]
    [InlineData("/authorization", """
        {"status":"invalid","challenges":[{"error":{"detail":"Errors during validation",
         "subproblems":[{"detail":"CAA record for a.test prevents issuance"},{"detail":"no AAAA record"}]}}]}
        """, "Errors during validation: CAA record for a.test prevents issuance; no AAAA record")]
    [InlineData("/certificate", "junk", "no certificate for the key")]
    public async Task A_failing_host_is_tried_five_times_in_an_hour(string failing, string body, string message)
    {
        Add("blue", "a.test");
        _ca.Intercept = path => path == failing ? new() { Content = new StringContent(body) } : null;
        for (var minute = 0; minute < 60; minute++, _time.Advance(TimeSpan.FromMinutes(1))) await RoundAsync();
        Assert.Equal(5, _ca.Paths.Count(path => path == "/d"));
        Assert.Contains(message, Assert.Single(Events()));
    }

    [Fact]
    public async Task A_used_budget_stops_neither_renewals_nor_other_namespaces()
    {
        _settings = _settings.Add(AcmeSettings.BudgetAnnotation, "1");
        Add("blue", "old.test");
        await RoundAsync();
        _time.Advance(TimeSpan.FromDays(59.5));
        Add("blue", "a.test");
        Add("blue", "b.test");
        Assert.Equal(["a.test"], await RoundAsync());
        Assert.Contains("b.test: the namespace has used its 1 orders", Assert.Single(Events()));
        Add("red", "c.test");
        Assert.Equal(["c.test"], await RoundAsync());
        _time.Advance(TimeSpan.FromDays(0.5));
        Assert.Equal(["old.test"], await RoundAsync());
        _time.Advance(TimeSpan.FromDays(0.5));
        Assert.Equal(["b.test"], await RoundAsync());
    }

    [Fact]
    public async Task Certificates_that_expired_during_a_shutdown_are_renewed_without_budget()
    {
        Add("blue", "a.test");
        Add("blue", "b.test");
        await RoundAsync();
        await RoundAsync();
        _settings = _settings.Add(AcmeSettings.BudgetAnnotation, "1");
        _time.Advance(TimeSpan.FromDays(100));
        Add("blue", "new.test");
        string[] ordered = [.. await RoundAsync(), .. await RoundAsync(), .. await RoundAsync()];
        Assert.Equal(["a.test", "b.test", "new.test"], ordered);
    }

    [Fact]
    public async Task A_certificate_is_exported_for_the_doctor_while_its_renewal_is_overdue()
    {
        using var page = new MetricsPage(ControllerMetrics.Meter.Name);
        using var exported = new OverdueCertificates();
        var expiresAt = _time.GetUtcNow().AddDays(90);
        Add("blue", "overdue.test");
        await RoundAsync();
        _time.Advance(TimeSpan.FromDays(74));
        Assert.Empty(await ExportAsync());
        _time.Advance(TimeSpan.FromDays(20));
        Assert.Equal([("blue/overdue.test", (double)expiresAt.ToUnixTimeSeconds())], await ExportAsync());
        await RoundAsync();
        Assert.Empty(await ExportAsync());

        async Task<List<(string, double)>> ExportAsync()
        {
            exported.Set(Sweep().Overdue);
            using var body = new MemoryStream();
            await page.ServeAsync(new DefaultHttpContext { Response = { Body = body } });
            var scrape = new Scrape(Encoding.UTF8.GetString(body.ToArray()), default, default);
            return [.. scrape.Series("controlplane_acme_overdue_expiration_timestamp_seconds")];
        }
    }

    [Fact]
    public void A_long_renewal_request_is_hashed_once_for_all_hosts()
    {
        var annotations = Map(AcmeHost.RenewAnnotation, new string('x', 250_000));
        var ingress = new IngressView { Metadata = new() { Annotations = annotations } };
        var before = GC.GetAllocatedBytesForCurrentThread();
        var requests = Enumerable.Range(0, 500)
            .Select(index => new AcmeHost($"h{index}.test", [ingress, ingress], null).RenewalRequest).ToHashSet();
        Assert.NotNull(Assert.Single(requests));
        Assert.InRange(GC.GetAllocatedBytesForCurrentThread() - before, 0, 5_000_000);
    }

    [Fact]
    public async Task Each_new_request_or_directory_causes_one_order()
    {
        foreach (var (request, directory) in ((string, string)[])[("1", "d"), ("2", "d"), ("2", "other")])
        {
            _settings = Map(AcmeSettings.DirectoryAnnotation, $"https://ca.test/{directory}");
            Add("blue", "a.test", Map(AcmeHost.RenewAnnotation, request));
            Assert.Equal(["a.test"], await RoundAsync());
            Assert.Empty(await RoundAsync());
        }
    }

    [Fact]
    public async Task Only_served_hosts_in_the_namespaces_domains_without_their_own_certificate_are_ordered()
    {
        var domains = Map(Namespace.IngressDomainsAnnotation, "blue.test");
        _objects.Add(new Namespace { Metadata = new() { Name = "blue", Annotations = domains } });
        Add("blue", "notblue.test");
        Add("blue", "*.blue.test");
        Add("blue", "own.blue.test", tls: [new(["*.blue.test"], "own")]);
        Add("blue", "off.blue.test", Map(AcmeHost.EnabledAnnotation, "false"));
        Add("red", "off.blue.test");
        Add("red", "app.localhost");
        Assert.Empty(Sweep().Due);
        Assert.Collection(Events(), one => Assert.Contains("wildcard", one), one => Assert.Contains("domains", one));
        Add("blue", "www.blue.test");
        Assert.Equal(["www.blue.test"], await RoundAsync());
    }

    [Fact]
    public void Nothing_is_ordered_without_a_directory()
    {
        Add("blue", "a.test");
        _settings = _settings.Clear();
        Assert.Empty(Sweep().Due);
    }

    [Fact]
    public async Task An_Ingress_for_cert_manager_gets_a_certificate_while_nothing_else_supplies_one()
    {
        IngressTls[] tls = [new() { Hosts = ["a.test"], SecretName = "own" }];
        Add("blue", "a.test", tls: tls);
        Assert.Empty(Sweep().Due);

        Add("blue", "a.test", Map("cert-manager.io/cluster-issuer", "le"), tls);
        IResource[] suppliers =
        [
            new Secret { Metadata = new() { Namespace = "blue", Name = "own" } },
            new CustomResourceDefinition { Metadata = new() { Name = "certificates.cert-manager.io" } },
        ];
        foreach (var supplier in suppliers)
        {
            _objects.Add(supplier);
            Assert.Empty(Sweep().Due);
            _objects.Remove(supplier);
        }

        Assert.False(Assert.Single(Sweep().Due).IsRedirected);
        Assert.Equal(["a.test"], await RoundAsync());
    }

    [Theory]
    [InlineData("true", true)]
    [InlineData("false", false)]
    public void The_annotation_of_ingress_nginx_turns_the_redirect_off(string value, bool isRedirected)
    {
        Add("blue", "a.test", Map("nginx.ingress.kubernetes.io/ssl-redirect", value));
        Assert.Equal(isRedirected, Assert.Single(Sweep().Due).IsRedirected);
    }

    [Fact]
    public async Task An_unused_certificate_is_deleted_when_it_expires()
    {
        Add("blue", "a.test");
        await RoundAsync();
        _objects.Clear();
        _objects.Add(new Namespace { Metadata = new() { Name = "blue" } });
        _time.Advance(TimeSpan.FromDays(89));
        Assert.Empty(Sweep().Plan.Steps);
        _time.Advance(TimeSpan.FromDays(2));
        Assert.IsType<PlanStep.Delete>(Assert.Single(Sweep().Plan.Steps));
    }

    private static ImmutableDictionary<string, string> Map(string key, string value) =>
        ImmutableDictionary<string, string>.Empty.Add(key, value);

    private void Add(
        string owner, string host, ImmutableDictionary<string, string>? annotations = null, IngressTls[]? tls = null)
    {
        _objects.RemoveAll(one => one.Metadata.Uid == owner + host);
        _objects.Add(new IngressView
        {
            Metadata = new() { Namespace = owner, Name = host, Uid = owner + host, Annotations = annotations },
            Spec = new(BuiltInIngress.ClassName, Tls: tls, Rules: [new(host)]),
        });
    }

    private List<string> Events() => [.. Sweep().Plan.Steps.OfType<PlanStep.Event>().Select(one => one.Message)];

    private AcmeSweep Sweep()
    {
        var proxy = new ObjectMeta { Namespace = BuiltInIngress.Namespace, Name = BuiltInIngress.Name, Uid = "u" };
        var name = new ObjectMeta { Name = BuiltInIngress.ClassName, Annotations = _settings };
        IResource[] all =
        [
            .. _objects, .. _api.All<Secret>(),
            new IngressClassView { Metadata = name, Spec = new(BuiltInIngress.Controller) },
            new Lease { Metadata = proxy with { Annotations = _proxyReport }, Spec = new() { HolderIdentity = "u" } },
            new Pod { Metadata = proxy, Status = new() { Conditions = [new() { Type = "Ready", Status = "True" }] } },
        ];
        return new(World.Of(all).At(_time.GetUtcNow()), new IngressMemory(), []);
    }

    /// <returns>The hosts that got a certificate.</returns>
    private async Task<List<string>> RoundAsync()
    {
        using var account = new AcmeAccount(_api);
        var context = new OrderContext(_api, account, new NoDelayTime(_time), _ => _ca, (_, _) => Task.CompletedTask);
        var sweep = Sweep();
        var issued = new List<string>();
        var token = TestContext.Current.CancellationToken;
        foreach (var host in sweep.Due)
        {
            var secret = await StateSecret.ReadAsync(_api, host.SecretName, token);
            var expiry = await new OrderAttempt(context, sweep.Settings!, host, secret, token).RunAsync();
            if (expiry is not null) issued.Add(host.Name);
        }

        return issued;
    }

    /// <summary>Fires timers at once, without advancing the clock.</summary>
    private sealed class NoDelayTime(TimeProvider clock) : TimeProvider
    {
        public override DateTimeOffset GetUtcNow() => clock.GetUtcNow();

        public override ITimer CreateTimer(TimerCallback callback, object? state, TimeSpan dueTime, TimeSpan period) =>
            System.CreateTimer(callback, state, TimeSpan.Zero, period);
    }
}
