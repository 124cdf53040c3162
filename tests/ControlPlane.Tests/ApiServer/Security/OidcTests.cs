using System.Security.Cryptography.X509Certificates;
using System.Text.Json.Nodes;
using ControlPlane.ApiServer.Authentication;
using ControlPlane.ApiServer.Oidc;
using ControlPlane.Harness.Backends;
using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Time.Testing;

namespace ControlPlane.Tests.ApiServer.Security;

/// <summary>Tests ID tokens and the code flow against a provider on loopback.</summary>
public sealed class OidcTests : IAsyncLifetime
{
    private readonly FakeTimeProvider _time = new(DateTimeOffset.UtcNow);
    private FakeBackend _backend = null!;
    private FakeIdentityProvider _fake = null!;
    private OidcProvider _provider = null!;

    public async ValueTask InitializeAsync()
    {
        _fake = new(_backend = await FakeBackend.StartAsync());
        _provider = new(new OidcOptions(_fake.Issuer, FakeIdentityProvider.ClientId)
        {
            Authorities = [X509Certificate2.CreateFromPem(FakeIdentityProvider.CaPem)],
            ClientSecret = FakeIdentityProvider.ClientSecret,
            UsernameClaim = "email",
            GroupsClaim = "groups",
            RequiredClaims = [("tenant", "shop")],
        }, _time, NullLogger.Instance);
    }

    public async ValueTask DisposeAsync()
    {
        _provider.Dispose();
        await _backend.DisposeAsync();
    }

    [Fact]
    public async Task Every_claim_is_checked_and_a_rejection_names_the_cause()
    {
        var valid = _fake.Token();
        (string Token, string Expected)[] cases =
        [
            (valid, "ann@example.com in dev,system:authenticated"),
            (_fake.Token("""{"aud": ["other", "cluster"], "groups": "ops"}"""), " in ops,"),
            (_fake.Token("""{"groups": ["system:masters", "system:nodes"]}"""), " in system:authenticated"),
            (_fake.Token("""{"groups": null}"""), " in system:authenticated"),
            (_fake.Token("""{"aud": "other"}"""), "audience is not cluster"),
            (_fake.Token("""{"aud": null}"""), "audience is not cluster"),
            (_fake.Token("""{"exp": 1000}"""), "lifetime has ended"),
            (_fake.Token("""{"exp": null}"""), "lifetime has ended"),
            (_fake.Token("""{"nbf": 9000000000}"""), "lifetime has not begun"),
            (_fake.Token("""{"tenant": "bank"}"""), "\"tenant\" must be \"shop\""),
            (_fake.Token("""{"email": 7}"""), "\"email\" is missing"),
            (_fake.Token("""{"email_verified": false}"""), "not verified"),
            (_fake.Token("""{"email": "system:apiserver"}"""), "must not start with system:"),
            (_fake.Token(algorithm: "none"), "--oidc-signing-algs"),
            (_fake.Token(algorithm: "HS256"), "--oidc-signing-algs"),
            (_fake.Token(key: 1), "signature is invalid"),
            (valid[..(valid.LastIndexOf('.') + 1)], "signature is invalid"),
            (_fake.Token("""{"iss": "another"}"""), "not this provider's"),
        ];
        foreach (var (token, expected) in cases) Assert.Contains(expected, await OutcomeOfAsync(token));
        for (var length = 0; length < valid.Length; length += 13)
        {
            Assert.DoesNotContain("ann@", await OutcomeOfAsync(valid[..length]));
            Assert.DoesNotContain("ann@", await OutcomeOfAsync(valid.Insert(length, "..")));
        }

        Assert.Equal(1, _fake.KeyFetches);
    }

    [Fact]
    public async Task Keys_follow_the_provider_and_outlast_its_outage()
    {
        Assert.Contains("ann@", await OutcomeOfAsync(_fake.Token()));
        _fake.PublishedKey = 1;
        _time.Advance(TimeSpan.FromSeconds(10));
        Assert.Contains("ann@", await OutcomeOfAsync(_fake.Token(key: 1)));
        _fake.PublishedKey = 0;
        _time.Advance(TimeSpan.FromMinutes(10));
        Assert.Contains("signature is invalid", await OutcomeOfAsync(_fake.Token(key: 1)));
        _backend.Routes.Clear();
        _time.Advance(TimeSpan.FromMinutes(10));
        Assert.Contains("ann@", await OutcomeOfAsync(_fake.Token()));
    }

    [Fact]
    public async Task A_code_works_once_and_only_with_its_verifier_and_nonce()
    {
        const string Back = "http://127.0.0.1/oidc";
        var query = new Uri(await _provider.AuthorizationUrlAsync(Back, "state", "mine")).Query;
        var code = _fake.Authorize(query);
        Assert.Equal("ann@example.com", (await RedeemAsync(code, "mine")).Name);
        Assert.Contains("invalid_grant", await RejectionAsync(code, "mine"));
        Assert.Contains("invalid_grant", await RejectionAsync(_fake.Authorize(query), "another"));
        Assert.Contains("nonce", await RejectionAsync(_fake.Authorize(query.Replace("nonce=", "nonce=x")), "mine"));

        Task<Caller> RedeemAsync(string given, string verifier) =>
            _provider.RedeemAsync(Back, given, verifier, TestContext.Current.CancellationToken);

        async Task<string> RejectionAsync(string given, string verifier) =>
            (await Assert.ThrowsAsync<ApiException>(() => RedeemAsync(given, verifier))).Message;
    }

    [Fact]
    public void User_names_are_prefixed_as_in_kubernetes() => Assert.Equal(
        ["https://i#42", "42", "sso:42"],
        new[] { null, "-", "sso:" }.Select(prefix => OidcClaims.CallerOf(
            new JsonObject { ["sub"] = "42" }, new("https://i", "c") { UsernamePrefix = prefix }).Name));

    private async Task<string> OutcomeOfAsync(string token)
    {
        try
        {
            return await ((ITokenAuthenticator)_provider).VerifyAsync(token) is { Caller: var caller }
                ? $"{caller.Name} in {string.Join(',', caller.Groups)}" : "not this provider's";
        }
        catch (ApiException rejection) when (rejection.Status.Code == 401)
        {
            return rejection.Message;
        }
    }
}
