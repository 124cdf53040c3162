using ControlPlane.Harness;
using ControlPlane.Harness.Backends;

namespace ControlPlane.Conformance.Differential;

/// <summary>Compares the users that the two servers derive from the tokens of one provider.</summary>
public sealed class OidcDifferentialTests
{
    private static readonly string[] Claims =
    [
        "{}", """{"groups": "one"}""", """{"groups": null}""", """{"groups": []}""", """{"groups": [1, "a"]}""",
        """{"groups": {"a": "b"}}""", """{"groups": 1}""", """{"jti": "j1"}""", """{"aud": ["other", "cluster"]}""",
        """{"aud": "other"}""", """{"exp": 1}""", """{"exp": null}""", """{"email_verified": false}""",
        """{"email_verified": true}""", """{"email": null}""", """{"email": 1}""", """{"tenant": "other"}""",
        """{"iss": "https://other.test"}""",
        $$"""{"groups": [{{string.Join(',', Enumerable.Range(0, 1400).Select(n => $"\"{n:d38}\""))}}]}""",
    ];

    [SlowFact]
    public async Task Tokens_give_the_same_users_also_after_a_key_is_replaced_under_its_ID()
    {
        using var scratch = new Scratch();
        File.WriteAllText(scratch["ca.pem"], FakeIdentityProvider.CaPem);
        await using var backend = await FakeBackend.StartAsync();
        var provider = new FakeIdentityProvider(backend) { KeyId = "same" };
        backend.Routes["/moved"] = backend.Routes["/keys"];
        backend.Routes["/keys"] = http =>
        {
            http.Response.Redirect("/moved");
            return Task.CompletedTask;
        };
        await using var servers = new ServerPair(
            $"--oidc-issuer-url={provider.Issuer}", $"--oidc-client-id={FakeIdentityProvider.ClientId}",
            $"--oidc-ca-file={scratch["ca.pem"]}", "--oidc-username-claim=email", "--oidc-groups-claim=groups",
            "--oidc-groups-prefix=sso:", "--oidc-required-claim=tenant=shop");
        await servers.StartAsync();
        await AcceptedAsync(provider.Token());

        var both = new Comparison(servers);
        foreach (var claims in Claims)
        {
            var (real, ours) = await servers.ReviewSelfAsync(provider.Token(claims));
            real.Body.Object("metadata")?.Remove("creationTimestamp");
            both.Compare(claims[..Math.Min(claims.Length, 80)], real, ours);
        }

        both.AssertNoDifference();
        Assert.True(await servers.ReviewSelfAsync(provider.Token(key: 1)) is ({ Code: 401 }, { Code: 401 }));
        provider.PublishedKey = 1;
        await AcceptedAsync(provider.Token("""{"jti": "new"}""", key: 1));

        Task AcceptedAsync(string token) => Eventually.BecomesAsync(
            () => servers.ReviewSelfAsync(token), pair => pair.Real.IsSuccess && pair.Ours.IsSuccess);
    }
}
