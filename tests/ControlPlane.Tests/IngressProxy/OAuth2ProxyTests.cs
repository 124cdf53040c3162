using System.Buffers.Text;
using System.Net;
using System.Security.Cryptography;
using System.Text;
using ControlPlane.Harness;
using Microsoft.AspNetCore.Http;
using static ControlPlane.Tests.IngressProxy.RuleStage;

namespace ControlPlane.Tests.IngressProxy;

/// <summary>The real oauth2-proxy behind the guide's annotations, with a mock OpenID provider on loopback.</summary>
public sealed class OAuth2ProxyTests
{
    [Fact(Explicit = true, Timeout = TestTimeout.WholeTestMs)]
    public async Task A_visitor_logs_in_and_returns_to_the_page_as_herself()
    {
        var program = (Environment.GetEnvironmentVariable("PATH") ?? "").Split(':')
            .Select(directory => Path.Combine(directory, "oauth2-proxy")).FirstOrDefault(File.Exists);
        Assert.SkipWhen(program is null, "oauth2-proxy is not installed");
        var token = TestContext.Current.CancellationToken;
        await using var stage = await StartAsync();
        using var key = RSA.Create(2048);
        var email = "eve@other.test";
        var providerPort = await stage.ServeAsync(context => ProvideAsync(context, key, email));
        var site = $"http://{stage.Address}";
        stage.AuthPort = Scratch.FreePorts(1)[0];
        stage.Route(
        [
            IngressOf("", "/oauth2", service: 2),
            IngressOf("", "/", "auth-url=https://$host/oauth2/auth auth-response-headers=X-Auth-Request-Email "
                + "auth-signin=$scheme://$http_host/oauth2/start?rd=$escaped_request_uri"),
        ]);
        using var scratch = new Scratch();
        await using var service = BinaryProcess.Start(program, scratch.DirectoryPath, null,
        [
            $"--http-address=127.0.0.1:{stage.AuthPort}", "--provider=oidc", "--client-id=shop", "--client-secret=s",
            $"--oidc-issuer-url=http://127.0.0.1:{providerPort}", $"--redirect-url={site}/oauth2/callback",
            $"--cookie-secret={new string('a', 32)}", "--cookie-secure=false", "--email-domain=shop.test",
            "--reverse-proxy", "--set-xauthrequest", "--upstream=static://202",
        ]);
        await Eventually.UntilAsync(async () => (await stage.AskAsync("a.test", "/"))[..3] == "302",
            () => service.Output);

        using var browser = new HttpClient(new SocketsHttpHandler { UseProxy = false });
        browser.DefaultRequestHeaders.Add("X-Auth-Request-Email", "forged@shop.test");
        using var stranger = await browser.GetAsync($"{site}/orders", token);
        Assert.Equal(HttpStatusCode.Forbidden, stranger.StatusCode);
        email = "dana@shop.test";
        Assert.Equal("/orders?a=1&b=2 dana@shop.test", await browser.GetStringAsync($"{site}/orders?a=1&b=2", token));
        using var posted = await browser.PostAsync($"{site}/orders", new StringContent("order"), token);
        Assert.Equal("/orders dana@shop.test", await posted.Content.ReadAsStringAsync(token));

        service.KillHard();
        await service.WaitForExitAsync();
        using var unverified = await browser.GetAsync($"{site}/orders", token);
        Assert.Equal(HttpStatusCode.InternalServerError, unverified.StatusCode);
    }

    private static Task ProvideAsync(HttpContext context, RSA key, string email)
    {
        var request = context.Request;
        var issuer = $"http://{request.Host}";
        if (request.Path == "/login")
        {
            var state = Uri.EscapeDataString($"{request.Query["state"]}");
            context.Response.Redirect($"{request.Query["redirect_uri"]}?code=c&state={state}");
            return Task.CompletedTask;
        }

        var expires = DateTimeOffset.UtcNow.AddHours(1).ToUnixTimeSeconds();
        var content = Encode("""{"alg": "RS256"}""") + "." + Encode($$"""
            {"iss": "{{issuer}}", "aud": "shop", "sub": "1", "email": "{{email}}", "exp": {{expires}}}
            """);
        var signature = Base64Url.EncodeToString(
            key.SignData(Encoding.UTF8.GetBytes(content), HashAlgorithmName.SHA256, RSASignaturePadding.Pkcs1));
        var modulus = Base64Url.EncodeToString(key.ExportParameters(false).Modulus);
        context.Response.ContentType = "application/json";
        return context.Response.WriteAsync(request.Path.Value switch
        {
            "/keys" => $$"""{"keys": [{"kty": "RSA", "e": "AQAB", "n": "{{modulus}}"}]}""",
            "/token" => $$"""{"access_token": "a", "expires_in": 3600, "id_token": "{{content}}.{{signature}}"}""",
            _ => $$"""
                {"issuer": "{{issuer}}", "authorization_endpoint": "{{issuer}}/login",
                 "token_endpoint": "{{issuer}}/token", "jwks_uri": "{{issuer}}/keys"}
                """,
        });

        static string Encode(string json) => Base64Url.EncodeToString(Encoding.UTF8.GetBytes(json));
    }
}
