using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using ControlPlane.ApiServer.Oidc;

namespace ControlPlane.Server.Configuration;

/// <summary>The <c>--oidc-*</c> settings: kube-apiserver's, and two for the dashboard's login.</summary>
internal sealed class OidcFlags(SettingTable table)
{
    private static readonly string[] Algorithms =
        ["RS256", "RS384", "RS512", "ES256", "ES384", "ES512", "PS256", "PS384", "PS512"];

    private readonly Setting<string> _issuer = table.Text(
        "oidc-issuer-url", "URL", "HTTPS URL of an OpenID Connect provider whose ID tokens authenticate users.");

    private readonly Setting<string> _client = table.Text(
        "oidc-client-id", "ID", "The audience that ID tokens must have.");

    private readonly Setting<string> _caFile = table.Text(
        "oidc-ca-file", "FILE", "PEM file with the CAs that verify the provider (default: the system's).");

    private readonly Setting<string> _usernameClaim = table.Text(
        "oidc-username-claim", "CLAIM", "The claim with the user name.", byDefault: "sub");

    private readonly Setting<string> _usernamePrefix = table.Text(
        "oidc-username-prefix", "TEXT",
        "Prefix of user names, or - for none (default: the issuer URL and #, unless the claim is email).");

    private readonly Setting<string> _groupsClaim = table.Text(
        "oidc-groups-claim", "CLAIM", "The claim with the user's groups (default: none).");

    private readonly Setting<string> _groupsPrefix = table.Text("oidc-groups-prefix", "TEXT", "Prefix of group names.");

    private readonly Setting<string> _required = table.Text(
        "oidc-required-claim", "CLAIM=VALUE,…", "Claims that ID tokens must have.");

    private readonly Setting<string> _algorithms = table.Text(
        "oidc-signing-algs", "ALG,…", "Accepted signature algorithms.", byDefault: "RS256");

    private readonly Setting<string> _secretFile = table.Text(
        "oidc-client-secret-file", "FILE", "File with the client secret, if the dashboard's login needs one.");

    private readonly Setting<string> _scopes = table.Text(
        "oidc-scopes", "SCOPE,…", "Scopes that the dashboard requests besides openid.", byDefault: "email,profile");

    /// <summary>Returns null if no OIDC setting is given.</summary>
    /// <exception cref="InputException">A setting is missing or invalid.</exception>
    public OidcOptions? Read(Settings given)
    {
        if (!table.Rows.Any(row => row.Name.StartsWith("oidc-", StringComparison.Ordinal) && given[row] is not null))
        {
            return null;
        }

        var issuer = given.Get(_issuer);
        if (!Uri.TryCreate(issuer, UriKind.Absolute, out var url)
            || url is not { Scheme: "https", Query: "", Fragment: "", UserInfo: "" })
        {
            throw new InputException($"{_issuer.Flag}: \"{issuer}\" is not an https:// URL without a query");
        }

        var algorithms = Split(given.Get(_algorithms));
        if (algorithms.DefaultIfEmpty("").Except(Algorithms).FirstOrDefault() is { } unknown)
        {
            throw new InputException(
                $"{_algorithms.Flag}: \"{unknown}\" is not one of {string.Join(", ", Algorithms)}");
        }

        return new(issuer, given.Get(_client))
        {
            Authorities = ReadFile(given, _caFile, ParseAuthorities) ?? [],
            ClientSecret = ReadFile(given, _secretFile, text => text.Trim()),
            UsernameClaim = given.Get(_usernameClaim),
            UsernamePrefix = given[_usernamePrefix],
            GroupsClaim = given[_groupsClaim],
            GroupsPrefix = given[_groupsPrefix] ?? "",
            Algorithms = algorithms,
            Scopes = Split(given.Get(_scopes)),
            RequiredClaims = [.. Split(given[_required] ?? "").Select(pair =>
                pair.Split('=', 2) is [{ Length: > 0 } claim, var value] ? (claim, value)
                    : throw new InputException($"{_required.Flag}: \"{pair}\" is not CLAIM=VALUE"))],
        };
    }

    private static string[] Split(string list) =>
        list.Split(',', StringSplitOptions.RemoveEmptyEntries | StringSplitOptions.TrimEntries);

    private static X509Certificate2Collection ParseAuthorities(string pem)
    {
        var authorities = new X509Certificate2Collection();
        authorities.ImportFromPem(pem);
        return authorities.Count > 0 ? authorities : throw new CryptographicException("it has no PEM certificate");
    }

    private static T? ReadFile<T>(Settings given, Setting setting, Func<string, T> parse)
        where T : class
    {
        try
        {
            return given[setting] is { Length: > 0 } path ? parse(BoundedInput.ReadText(path)) : null;
        }
        catch (Exception unusable)
            when (unusable is IOException or UnauthorizedAccessException or CryptographicException)
        {
            throw new InputException($"{setting.Flag} {given[setting]}: {unusable.Message}");
        }
    }
}
