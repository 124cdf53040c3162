using System.Buffers.Text;
using System.Collections.Concurrent;
using System.Security.Cryptography;
using System.Text;
using System.Text.Json.Nodes;
using Microsoft.AspNetCore.Http;

namespace ControlPlane.Harness.Backends;

/// <summary>An OpenID Connect provider that logs everyone in as ann, and insists on PKCE and a client secret.</summary>
internal sealed class FakeIdentityProvider
{
    public const string ClientId = "cluster", ClientSecret = "s3cret";

    private static readonly RSA[] Keys = [RSA.Create(2048), RSA.Create(2048)];

    private readonly ConcurrentDictionary<string, Dictionary<string, string>> _codes = [];

    public FakeIdentityProvider(FakeBackend backend)
    {
        Issuer = backend.Address.GetLeftPart(UriPartial.Authority);
        backend.Routes["/.well-known/openid-configuration"] = http => http.Response.WriteAsync($$"""
            {"issuer": "{{Issuer}}", "jwks_uri": "{{Issuer}}/keys", "response_types_supported": ["code"],
             "authorization_endpoint": "{{Issuer}}/authorize", "token_endpoint": "{{Issuer}}/token"}
            """);
        backend.Routes["/keys"] = http =>
        {
            KeyFetches++;
            // Some providers send this misspelled charset.
            http.Response.ContentType = "application/json; charset=UTF8";
            return http.Response.WriteAsync($$"""
                {"keys": [{"kty": "RSA", "use": "sig", "kid": "{{KeyId ?? $"{PublishedKey}"}}", "e": "AQAB",
                  "n": "{{Base64Url.EncodeToString(Keys[PublishedKey].ExportParameters(false).Modulus)}}"}]}
                """);
        };
        backend.Routes["/authorize"] = http =>
        {
            var query = http.Request.Query;
            var code = Authorize(http.Request.QueryString.Value!);
            http.Response.Redirect($"{query["redirect_uri"]}?code={code}&state={query["state"]}");
            return Task.CompletedTask;
        };
        backend.Routes["/token"] = RedeemAsync;
    }

    public static string CaPem => Encoding.UTF8.GetString(Convert.FromBase64String(FakeBackend.CaBundle));

    public string Issuer { get; }

    public int PublishedKey { get; set; }

    /// <summary>One ID for all keys, or null to identify each by its number.</summary>
    public string? KeyId { get; init; }

    public int KeyFetches { get; private set; }

    /// <summary>Returns the code for an authorization request's query.</summary>
    public string Authorize(string query)
    {
        var code = Guid.NewGuid().ToString();
        _codes[code] = Microsoft.AspNetCore.WebUtilities.QueryHelpers.ParseQuery(query)
            .ToDictionary(field => field.Key, field => field.Value.ToString());
        return code;
    }

    /// <param name="changes">Claims to replace, as JSON. Null removes one.</param>
    public string Token(string changes = "{}", int key = 0, string algorithm = "RS256")
    {
        var claims = JsonNode.Parse($$"""
            {"iss": "{{Issuer}}", "aud": "{{ClientId}}", "exp": {{DateTimeOffset.UtcNow.ToUnixTimeSeconds() + 3600}},
             "sub": "42", "email": "ann@example.com", "groups": ["dev"], "tenant": "shop"}
            """)!.AsObject();
        foreach (var (name, value) in JsonNode.Parse(changes)!.AsObject())
        {
            if (value is null) claims.Remove(name);
            else claims[name] = value.DeepClone();
        }

        var signed = Encode($$"""{"alg":"{{algorithm}}","kid":"{{KeyId ?? $"{key}"}}"}""") + "."
            + Encode(claims.ToJsonString());
        return signed + "." + Base64Url.EncodeToString(
            Keys[key].SignData(Encoding.UTF8.GetBytes(signed), HashAlgorithmName.SHA256, RSASignaturePadding.Pkcs1));
    }

    private static string Encode(string text) => Base64Url.EncodeToString(Encoding.UTF8.GetBytes(text));

    private async Task RedeemAsync(HttpContext http)
    {
        var form = await http.Request.ReadFormAsync();
        var challenge = Base64Url.EncodeToString(SHA256.HashData(Encoding.UTF8.GetBytes($"{form["code_verifier"]}")));
        var basic = Convert.ToBase64String(Encoding.UTF8.GetBytes($"{ClientId}:{ClientSecret}"));
        if (_codes.TryRemove($"{form["code"]}", out var login) && login["code_challenge"] == challenge
            && login["redirect_uri"] == form["redirect_uri"] && http.Request.Headers.Authorization == $"Basic {basic}")
        {
            var token = Token(new JsonObject { ["nonce"] = login["nonce"] }.ToJsonString());
            await http.Response.WriteAsync($$"""{"id_token": "{{token}}"}""");
            return;
        }

        http.Response.StatusCode = 400;
        await http.Response.WriteAsync("""{"error": "invalid_grant"}""");
    }
}
