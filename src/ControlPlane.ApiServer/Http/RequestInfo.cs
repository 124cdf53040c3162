using ControlPlane.Api.Kinds.Jobs;
using ControlPlane.ApiServer.Authorization;
using Microsoft.AspNetCore.Http;

namespace ControlPlane.ApiServer.Http;

/// <summary>
/// What a request asks for, parsed from its method and URL alone, as kube-apiserver does. It is authorized before any
/// lookup, so a resource that is unknown, custom or aggregated is protected like a built-in one.
/// </summary>
internal sealed class RequestInfo
{
    private const string NameField = "metadata.name=";

    private RequestInfo(string path, string verb)
    {
        Path = path;
        Verb = verb;
    }

    public string Path { get; }

    /// <summary>As in <see cref="AccessRequest"/>, or "" if the method has no meaning for a resource.</summary>
    public string Verb { get; private set; }

    public bool IsResource => Resource.Length > 0;

    public string Group { get; private init; } = "";

    public string Version { get; private init; } = "";

    /// <summary>The plural name, or "" for a non-resource URL.</summary>
    public string Resource { get; private init; } = "";

    public string? Subresource { get; private init; }

    /// <summary>The namespace that precedes the resource in the path, or null.</summary>
    public string? Namespace { get; private init; }

    /// <summary>The name in the path, or null for a collection.</summary>
    public string? Name { get; private init; }

    /// <summary>True for the legacy <c>/api/v1/watch/…</c> paths.</summary>
    public bool IsWatchPath { get; private init; }

    /// <summary>Whether the path continues after the subresource.</summary>
    public bool HasSubpath { get; private init; }

    /// <summary>Whether the request is a stream, which has no timeout and takes no seat.</summary>
    public bool IsLongRunning => IsResource
        ? Verb == "watch" || Subresource is "log" or "exec" or "attach" or "portforward" or "proxy"
        : Path.StartsWith("/hubs/", StringComparison.Ordinal) || (Path == ServerRoutes.PluginReviews && Verb == "get")
            || ServerRoutes.IsRegistry(Path) || Path is HistoryQuery.Path or TaskResult.Path or TaskSource.Path;

    /// <summary>The attributes to authorize.</summary>
    public AccessRequest Access { get; private set; }

    public static RequestInfo Of(HttpRequest request)
    {
        var path = request.Path.Value is { Length: > 0 } given ? given : "/";
        var parts = path.Split('/', StringSplitOptions.RemoveEmptyEntries);
        var info = parts switch
        {
            ["api", var version, _, ..] => OfResource(path, "", version, parts.AsSpan(2)),
            ["apis", var group, var version, _, ..] => OfResource(path, group, version, parts.AsSpan(3)),
            _ => null,
        };
        if (info is null)
        {
            var verb = request.Method == "HEAD" ? "get" : request.Method.ToLowerInvariant();
            return new(path, verb) { Access = AccessRequest.ForPath(verb, path) };
        }

        info.Verb = info.VerbOf(request);
        var name = info.Name ?? (info.Verb is "list" or "watch" ? NameIn(request.Text("fieldSelector")) : null);
        // A Namespace object counts as being in its own namespace, but only if the path names it.
        var scope = info.Namespace ?? (info.Resource == "namespaces" ? info.Name : null);
        info.Access = new(info.Verb, info.Group, info.Resource, info.Subresource, scope, name, "");
        return info;
    }

    /// <summary>Returns the one name that a field selector selects, which counts for <c>resourceNames</c>.</summary>
    /// <returns>Null if there is none, or if the selector uses escapes.</returns>
    public static string? NameIn(string? fieldSelector)
    {
        if (string.IsNullOrEmpty(fieldSelector) || fieldSelector.Contains('\\')) return null;
        foreach (var range in fieldSelector.AsSpan().Split(','))
        {
            var term = fieldSelector.AsSpan(range);
            if (!term.StartsWith(NameField)) continue;
            var name = term[NameField.Length..];
            if (name.StartsWith('=')) name = name[1..];
            if (!name.IsEmpty) return name.ToString();
        }

        return null;
    }

    private static RequestInfo OfResource(string path, string group, string version, ReadOnlySpan<string> parts)
    {
        var isWatchPath = parts is ["watch", _, ..];
        if (isWatchPath) parts = parts[1..];

        // /namespaces/x/pods addresses pods; /namespaces/x and /namespaces/x/status address the namespace itself.
        string? @namespace = null;
        if (parts is ["namespaces", var named, not ("status" or "finalize"), ..])
        {
            @namespace = Uri.UnescapeDataString(named);
            parts = parts[2..];
        }

        return new(path, "")
        {
            Group = group,
            Version = version,
            Namespace = @namespace,
            Resource = parts[0],
            Name = parts.Length > 1 ? Uri.UnescapeDataString(parts[1]) : null,
            Subresource = parts.Length > 2 ? parts[2] : null,
            HasSubpath = parts.Length > 3,
            IsWatchPath = isWatchPath,
        };
    }

    private string VerbOf(HttpRequest request)
    {
        // A WebSocket upgrade is a GET, but it still starts a process.
        if (Group.Length == 0 && Subresource is "exec" or "attach" or "portforward") return "create";
        return request.Method switch
        {
            "GET" or "HEAD" when Subresource is null && (IsWatchPath || request.Flag("watch")) => "watch",
            "GET" or "HEAD" => Name is null ? "list" : "get",
            "POST" => "create",
            "PUT" => "update",
            "PATCH" => "patch",
            "DELETE" => Name is null ? "deletecollection" : "delete",
            _ => "",
        };
    }
}
