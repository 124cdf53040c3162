using ControlPlane.ApiServer.Authentication;
using ControlPlane.ApiServer.Authorization;

namespace ControlPlane.ApiServer.Auditing;

internal enum AuditLevel
{
    None,
    Metadata,
    Request,
    RequestResponse,
}

internal enum AuditStage
{
    RequestReceived,
    ResponseStarted,
    ResponseComplete,
    Panic,
}

/// <summary>A rule of an audit policy. An empty list matches everything.</summary>
internal sealed record AuditRule(AuditLevel Level)
{
    public List<string> Users { get; init; } = [];

    public List<string> UserGroups { get; init; } = [];

    public List<string> Verbs { get; init; } = [];

    public List<AuditedResources> Resources { get; init; } = [];

    /// <summary>"" selects cluster-scoped resources.</summary>
    public List<string> Namespaces { get; init; } = [];

    public List<string> NonResourceUrls { get; init; } = [];

    /// <summary>Includes the stages that the policy omits for all rules.</summary>
    public List<AuditStage> OmitStages { get; init; } = [];

    public bool OmitManagedFields { get; init; }

    public bool Matches(Caller caller, AccessRequest request)
    {
        if (!Selects(Users, caller.Name) || !Selects(Verbs, request.Verb)) return false;
        if (UserGroups.Count > 0 && !UserGroups.Exists(caller.IsIn)) return false;
        if (Namespaces.Count + Resources.Count > 0)
        {
            return request.IsResource && Selects(Namespaces, request.Namespace ?? "")
                && (Resources.Count == 0 || Resources.Exists(resources => resources.Match(request)));
        }

        return NonResourceUrls.Count == 0 || (!request.IsResource && NonResourceUrls.Exists(url => url.EndsWith('*')
            ? request.Path.StartsWith(url[..^1], StringComparison.Ordinal) : request.Path == url));
    }

    private static bool Selects(List<string> values, string value) => values.Count == 0 || values.Contains(value);
}

/// <summary>Resources of one API group.</summary>
internal sealed record AuditedResources(string Group, List<string> Resources, List<string> ResourceNames)
{
    public bool Match(AccessRequest request) => (Group == request.Group || Group == "*")
        && (ResourceNames.Count == 0 || ResourceNames.Contains(request.Name ?? ""))
        && (Resources.Count == 0 || Resources.Exists(resource => resource == "*" || resource == request.ResourcePath
            || resource == $"{request.Resource}/*" || (request.Subresource is { } part && resource == $"*/{part}")));
}
