using System.Collections.Immutable;
using System.Text.Json.Nodes;

namespace ControlPlane.Api.Errors;

/// <summary>The body of an error response, a <c>v1 Status</c>.</summary>
/// <param name="Code">The HTTP status code.</param>
/// <param name="Reason">A machine-readable reason such as <c>NotFound</c>, or "" if there is none.</param>
/// <param name="Message">A human-readable description of the error.</param>
/// <param name="Details">The affected object and fields, or null.</param>
public sealed record ApiStatus(int Code, string Reason, string Message, ApiStatusDetails? Details = null)
{
    /// <summary>For an expired page: a token that lists the rest at the latest revision. Otherwise null.</summary>
    internal string? Continue { get; init; }

    /// <summary>
    /// Whether the request was rejected only for changing immutable fields. This matches on Kubernetes' messages,
    /// because there is no reason code for it.
    /// </summary>
    public bool IsAboutFixedFields => Code == 422 && Details is { Causes: { IsDefaultOrEmpty: false } causes }
        && causes.All(cause => cause.Message.Contains("immutable", StringComparison.Ordinal)
            || cause.Message.Contains("may not change", StringComparison.Ordinal));

    /// <summary>Whether the request was rejected because its namespace is terminating or does not exist.</summary>
    public bool IsNamespaceGone => (Code, Details) switch
    {
        (404, { Kind: "namespaces", Group: null or "" }) => true,
        (403, { Causes: { IsDefault: false } causes }) => causes.Any(cause => cause.Reason == "NamespaceTerminating"),
        _ => false,
    };

    /// <summary>
    /// Returns the status as <c>{"kind":"Status","apiVersion":"v1","metadata":{},"status":"Failure",…}</c>.
    /// </summary>
    public JsonObject ToDocument()
    {
        var document = new JsonObject
        {
            ["kind"] = "Status",
            ["apiVersion"] = "v1",
            ["metadata"] = Continue is null ? [] : new JsonObject { ["continue"] = Continue },
            ["status"] = "Failure",
            ["message"] = Message,
        };
        if (Reason.Length > 0) document["reason"] = Reason;
        if (Details is not null) document["details"] = Details.ToDocument();
        document["code"] = Code;
        return document;
    }
}

/// <summary>The <c>details</c> of a <c>Status</c>.</summary>
/// <param name="Name">The object's name, or null.</param>
/// <param name="Group">The API group, or null for the core group.</param>
/// <param name="Kind">The plural resource name, or the kind if the reason is <c>Invalid</c>.</param>
/// <param name="Uid">The object's UID, or null.</param>
/// <param name="Causes">The individual field errors.</param>
/// <param name="RetryAfterSeconds">The suggested delay before a retry, or null.</param>
public sealed record ApiStatusDetails(
    string? Name,
    string? Group,
    string? Kind,
    string? Uid,
    ImmutableArray<FieldError> Causes,
    int? RetryAfterSeconds = null)
{
    public JsonObject ToDocument()
    {
        var document = new JsonObject();
        if (Name is { Length: > 0 }) document["name"] = Name;
        if (Group is { Length: > 0 }) document["group"] = Group;
        if (Kind is { Length: > 0 }) document["kind"] = Kind;
        if (Uid is { Length: > 0 }) document["uid"] = Uid;
        if (!Causes.IsDefaultOrEmpty)
        {
            var causes = new JsonArray();
            foreach (var cause in Causes)
            {
                var shown = new JsonObject { ["message"] = cause.Message };
                if (cause.Reason.Length > 0) shown.Insert(0, "reason", cause.Reason);
                if (cause.Field.Length > 0) shown["field"] = cause.Field;
                causes.Add((JsonNode)shown);
            }

            document["causes"] = causes;
        }

        if (RetryAfterSeconds is { } seconds) document["retryAfterSeconds"] = seconds;
        return document;
    }
}

/// <summary>
/// An API error. Thrown by the server's request pipeline and by clients, and caught once at each entry point.
/// </summary>
public sealed class ApiException(ApiStatus status, Exception? inner = null) : Exception(status.Message, inner)
{
    public ApiStatus Status => status;

    public bool IsNotFound => status.Reason == "NotFound";

    public bool IsConflict => status.Reason == "Conflict";

    public bool IsAlreadyExists => status.Reason == "AlreadyExists";
}
