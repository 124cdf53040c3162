using System.Text.Json;
using System.Text.Json.Nodes;
using ControlPlane.ApiServer.Authentication;

namespace ControlPlane.ApiServer.Oidc;

/// <summary>Maps the claims of an authentic ID token to a user. Pure.</summary>
internal static class OidcClaims
{
    // Such names have built-in permissions, which no role binding could take away (ADR 86).
    private const string Reserved = "system:";

    /// <exception cref="ApiException">401, naming the claim.</exception>
    public static Caller CallerOf(JsonNode? claims, OidcOptions options)
    {
        foreach (var (claim, value) in options.RequiredClaims)
        {
            if (claims.TextOrNull(claim) != value) throw Rejection($"claim \"{claim}\" must be \"{value}\"");
        }

        if (claims.Text(options.UsernameClaim) is not { Length: > 0 } name)
        {
            throw Rejection($"claim \"{options.UsernameClaim}\" is missing; request a scope that includes it");
        }

        var isEmail = options.UsernameClaim == "email";
        if (isEmail && claims!.AsObject().ContainsKey("email_verified") && claims.Flag("email_verified") != true)
        {
            throw Rejection("e-mail address is not verified; verify it at the provider");
        }

        name = options.UsernamePrefix switch
        {
            null or "" => isEmail ? name : $"{options.Issuer}#{name}",
            "-" => name,
            var prefix => prefix + name,
        };
        if (!IsAllowed(name)) throw Rejection($"user name must be printable and must not start with {Reserved}");
        var groups = GroupsOf(claims, options.GroupsClaim).Select(group => options.GroupsPrefix + group);
        var caller = new Caller(name, [.. groups.Where(IsAllowed), Caller.Authenticated]);
        return claims.Text("jti") is { Length: > 0 } id
            ? caller with { Extra = caller.Extra.Add("authentication.kubernetes.io/credential-id", [$"JTI={id}"]) }
            : caller;
    }

    public static ApiException Rejection(string problem) => ApiErrors.Unauthorized($"the ID token's {problem}");

    private static List<string> GroupsOf(JsonNode? claims, string? claim) =>
        (claim is null ? null : claims.At(claim)) switch
        {
            null => [],
            JsonArray groups when groups.All(group => group?.GetValueKind() == JsonValueKind.String) =>
                [.. groups.Select(group => group.Text())],
            var only when only.GetValueKind() == JsonValueKind.String => [only.Text()],
            _ => throw Rejection($"claim \"{claim}\" must be a string or a list of strings; check --oidc-groups-claim"),
        };

    private static bool IsAllowed(string name) =>
        !name.StartsWith(Reserved, StringComparison.Ordinal) && !name.Any(char.IsControl);
}
