using System.Collections.Immutable;
using ControlPlane.ApiServer.Authentication;
using ControlPlane.ApiServer.Authorization;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.Primitives;

namespace ControlPlane.ApiServer.Filters;

/// <summary>The identity that a request's <c>Impersonate-*</c> headers ask for.</summary>
internal sealed class Impersonation
{
    private const string Prefix = "Impersonate-";
    private const string ExtraPrefix = "extra-";
    private const string AuthenticationGroup = "authentication.k8s.io";

    private readonly Dictionary<string, ImmutableArray<string>> _extra = new(StringComparer.Ordinal);
    private string _user = "";
    private string _uid = "";
    private ImmutableArray<string> _groups = [];

    /// <summary>The permissions that the original caller needs.</summary>
    public IEnumerable<AccessRequest> Permissions
    {
        get
        {
            yield return ServiceAccountUser.Parse(_user) is var (@namespace, account)
                ? new("impersonate", "", "serviceaccounts", null, @namespace, account, "")
                : Permission("", "users", _user);
            foreach (var group in _groups) yield return Permission("", "groups", group);
            if (_uid.Length > 0) yield return Permission(AuthenticationGroup, "uids", _uid);
            foreach (var (key, values) in _extra)
            {
                foreach (var value in values) yield return Permission(AuthenticationGroup, "userextras", value, key);
            }
        }
    }

    /// <summary>Reads the headers and removes them, so that they are never forwarded to a backend.</summary>
    /// <returns>Null if there are none.</returns>
    /// <exception cref="ApiException">400 if they name no user or one of them is unknown.</exception>
    public static Impersonation? Extract(IHeaderDictionary headers)
    {
        List<string>? names = null;
        foreach (var header in headers)
        {
            if (header.Key.StartsWith(Prefix, StringComparison.OrdinalIgnoreCase)) (names ??= []).Add(header.Key);
        }

        if (names is null) return null;
        var wanted = new Impersonation();
        foreach (var name in names)
        {
            wanted.Read(name, headers[name]);
            headers.Remove(name);
        }

        // Ignoring the headers would run the request with the caller's own permissions, which it meant to drop.
        return wanted._user.Length > 0 ? wanted : throw ApiErrors.BadRequest(
            $"requested {string.Join(", ", names)} without impersonating a user; add --as USER (Impersonate-User)");
    }

    /// <summary>Returns the impersonated user. It is revoked together with the original caller.</summary>
    public Caller ApplyTo(Caller original)
    {
        var groups = _groups;
        if (groups.IsEmpty && ServiceAccountUser.Parse(_user) is var (@namespace, _))
        {
            groups = ["system:serviceaccounts", $"system:serviceaccounts:{@namespace}"];
        }

        var implied = _user == Caller.Anonymous.Name ? Caller.Unauthenticated : Caller.Authenticated;
        if (!groups.Contains(implied) && !groups.Contains(Caller.Unauthenticated)) groups = groups.Add(implied);
        return original with
        {
            Name = _user,
            Groups = groups,
            Uid = _uid,
            Extra = _extra.ToImmutableDictionary(),
            IsImpersonatedByUser = !original.IsIn(Caller.Masters),
        };
    }

    private static AccessRequest Permission(string group, string resource, string name, string? subresource = null) =>
        new("impersonate", group, resource, subresource, null, name, "");

    private void Read(string header, StringValues values)
    {
        switch (header[Prefix.Length..].ToLowerInvariant())
        {
            case "user":
                _user = values[0] ?? "";
                break;
            case "uid":
                _uid = values[0] ?? "";
                break;
            case "group":
                _groups = [.. values.OfType<string>()];
                break;
            case var name when name.StartsWith(ExtraPrefix, StringComparison.Ordinal):
                _extra[Uri.UnescapeDataString(name[ExtraPrefix.Length..])] = [.. values.OfType<string>()];
                break;
            default:
                throw ApiErrors.BadRequest($"the header {header} is unknown; use Impersonate-User, Impersonate-Group,"
                    + " Impersonate-Uid or Impersonate-Extra-KEY");
        }
    }
}
