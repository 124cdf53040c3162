using ControlPlane.Api.Documents;
using ControlPlane.Api.Resources;

namespace ControlPlane.Api.Errors;

/// <summary>
/// Creates every error that the API returns. A test checks this class against <c>docs/reference/errors.md</c>.
/// Messages, codes and details match those of kube-apiserver.
/// </summary>
public static class ApiErrors
{
    // kube-apiserver sends empty details with some errors, and clients can distinguish that from absent ones.
    private static readonly ApiStatusDetails NoDetails = new(null, null, null, null, []);

    /// <summary>400: the request is malformed.</summary>
    public static ApiException BadRequest(string message) => new(new ApiStatus(400, "BadRequest", message));

    /// <summary>401: credentials are missing or invalid.</summary>
    public static ApiException Unauthorized(string message = "Unauthorized") =>
        new(new ApiStatus(401, "Unauthorized", message));

    /// <summary>403: the authenticated user is not allowed to do this.</summary>
    /// <param name="name">The object's name, or null if the request is not for a single object.</param>
    public static ApiException Forbidden(ResourceDescriptor resource, string? name, string detail)
    {
        var subject = name is null ? resource.QualifiedName : $"{resource.QualifiedName} \"{name}\"";
        return new(new ApiStatus(403, "Forbidden", $"{subject} is forbidden: {detail}", Details(resource, name)));
    }

    /// <summary>403 from authorization, which runs before the resource is known to exist.</summary>
    internal static ApiException Denied(string message, string group, string? resource, string? name) =>
        new(new ApiStatus(403, "Forbidden", message, new ApiStatusDetails(name, group, resource, null, [])));

    /// <summary>403: a non-resource request is not allowed.</summary>
    public static ApiException ForbiddenPath(string detail) =>
        new(new ApiStatus(403, "Forbidden", $"forbidden: {detail}", NoDetails));

    /// <summary>403: objects cannot be created in a terminating namespace.</summary>
    public static ApiException NamespaceTerminating(ResourceDescriptor resource, string name, string @namespace)
    {
        var rejection = Forbidden(resource, name,
            $"unable to create new content in namespace {@namespace} because it is being terminated").Status;
        var cause =
            new FieldError("NamespaceTerminating", "metadata.namespace", $"namespace {@namespace} is being terminated");
        return new(rejection with { Details = rejection.Details! with { Causes = [cause] } });
    }

    /// <summary>404: the object does not exist.</summary>
    public static ApiException NotFound(ResourceDescriptor resource, string name) =>
        new(new ApiStatus(404, "NotFound", $"{resource.QualifiedName} \"{name}\" not found", Details(resource, name)));

    /// <summary>404: the path or resource is not served.</summary>
    public static ApiException NotServed(string message = "the server could not find the requested resource") =>
        new(new ApiStatus(404, "NotFound", message, NoDetails));

    /// <summary>405: the path does not support the HTTP method.</summary>
    public static ApiException MethodNotAllowed(
        string message = "the server does not allow this method on the requested resource") =>
        new(new ApiStatus(405, "MethodNotAllowed", message, NoDetails));

    /// <summary>406: the server cannot produce any media type that the client accepts.</summary>
    public static ApiException NotAcceptable(string message) =>
        new(new ApiStatus(406, "NotAcceptable", message, NoDetails));

    /// <summary>409: an object with this name already exists.</summary>
    public static ApiException AlreadyExists(ResourceDescriptor resource, string name) =>
        new(new ApiStatus(409, "AlreadyExists", $"{resource.QualifiedName} \"{name}\" already exists",
            Details(resource, name)));

    /// <summary>409: the request conflicts with the object's current state.</summary>
    public static ApiException Conflict(ResourceDescriptor resource, string name, string detail) =>
        new(new ApiStatus(409, "Conflict",
            $"Operation cannot be fulfilled on {resource.QualifiedName} \"{name}\": {detail}",
            Details(resource, name)));

    /// <summary>
    /// 409: a delete precondition failed. As in Kubernetes, the message names the kind, whereas other conflicts name
    /// the resource.
    /// </summary>
    public static ApiException PreconditionFailed(GroupVersionKind kind, string name, string detail) =>
        new(new ApiStatus(409, "Conflict", $"Operation cannot be fulfilled on {Qualified(kind)} \"{name}\": {detail}",
            new ApiStatusDetails(name, kind.Group, kind.Kind, null, [])));

    /// <summary>409: the state of the servers, or of a joining host, does not allow the operation now.</summary>
    public static ApiException NotNow(string message) => new(new ApiStatus(409, "Conflict", message));

    /// <summary>409: a server-side apply would change fields that other managers own.</summary>
    /// <param name="conflicts">One cause per manager and field.</param>
    public static ApiException ApplyConflict(string message, IEnumerable<FieldError> conflicts) =>
        new(new ApiStatus(409, "Conflict", message, NoDetails with { Causes = [.. conflicts] }));

    /// <summary>409: the object was modified concurrently.</summary>
    public static ApiException StaleConflict(ResourceDescriptor resource, string name) =>
        Conflict(resource, name,
            "the object has been modified; please apply your changes to the latest version and try again");

    /// <summary>410: the revision has been compacted.</summary>
    public static ApiException Expired(string message) => new(new ApiStatus(410, "Expired", message));

    /// <summary>413: the request exceeds a size limit.</summary>
    public static ApiException TooLarge(string message) => new(new ApiStatus(413, "RequestEntityTooLarge", message));

    /// <summary>415: the request body's media type is not supported.</summary>
    public static ApiException UnsupportedMediaType(string message) =>
        new(new ApiStatus(415, "UnsupportedMediaType", message));

    /// <summary>422: the object failed validation.</summary>
    public static ApiException Invalid(GroupVersionKind kind, string name, FieldErrors errors)
    {
        // The name is untrusted and can have any length. A valid one has at most 253 characters.
        name = Excerpt.Of(name, 320);
        var messages = errors.All.Select(error => $"{error.Field}: {error.Message}").Distinct().ToList();
        if (errors.LeftOutCount > 0) messages.Add($"and {errors.LeftOutCount} more");
        var joined = messages.Count == 1 ? messages[0] : $"[{string.Join(", ", messages)}]";
        return new(
            new ApiStatus(422, "Invalid", $"{Qualified(kind)} \"{name}\" is invalid: {joined}",
                new ApiStatusDetails(name, kind.Group, kind.Kind, null, [.. errors.All])));
    }

    /// <summary>
    /// 422: the patch cannot be applied. The message is kube-apiserver's, followed by the cause, which it omits.
    /// </summary>
    public static ApiException PatchRejected(string detail) =>
        new(new ApiStatus(422, "Invalid", $"the server rejected our request due to an error in our request: {detail}",
            NoDetails));

    /// <summary>429: the client should retry later.</summary>
    public static ApiException TooManyRequests(string message, int retryAfterSeconds) =>
        new(new ApiStatus(429, "TooManyRequests", message, NoDetails with { RetryAfterSeconds = retryAfterSeconds }));

    /// <summary>429: the eviction would leave too few healthy pods.</summary>
    /// <param name="cause">The budget's name and pod counts.</param>
    public static ApiException DisruptionBudget(string cause)
    {
        const string Message = "Cannot evict pod as it would violate the pod's disruption budget.";
        return new(
            new ApiStatus(429, "TooManyRequests", Message,
                NoDetails with { Causes = [new("DisruptionBudget", "", cause)] }));
    }

    /// <summary>429: the pod is a service's only replica, and its replacement is not ready yet.</summary>
    public static ApiException OnlyReplica(string pod) =>
        new(new ApiStatus(429, "TooManyRequests",
            $"pod {pod} is its service's only replica and cannot be evicted until its replacement, which is starting,"
            + " is ready",
            NoDetails));

    /// <summary>429: a drain waits for the end of a pod.</summary>
    internal static ApiException UnfinishedRun(string? @namespace, string pod) =>
        new(new ApiStatus(429, "TooManyRequests",
            $"pod {pod} is a run that would not be repeated; wait for its end, or abort it: "
            + $"kubectl delete pod -n {@namespace} {pod}",
            NoDetails));

    /// <summary>
    /// 500: the pod to evict matches more than one disruption budget. As in Kubernetes, the reason is empty.
    /// </summary>
    public static ApiException SeveralBudgets() =>
        new(new ApiStatus(500, "",
            "This pod has more than one PodDisruptionBudget, which the eviction subresource does not support."));

    /// <summary>500: an unexpected server error.</summary>
    public static ApiException Internal(string message) => new(new ApiStatus(500, "InternalError", message));

    /// <summary>500 in kube-apiserver's words, followed by the remedy: a webhook could not be called.</summary>
    internal static ApiException WebhookFailed(string cause, string remedy)
    {
        var details = new ApiStatusDetails(null, null, null, null, [new("", "", cause)]);
        return new(new ApiStatus(500, "InternalError", $"Internal error occurred: {cause}; {remedy}", details));
    }

    /// <summary>
    /// 500: the <c>resourceVersion</c> parameter is not a number. Kubernetes returns 500 with an empty reason here,
    /// although 400 would be correct.
    /// </summary>
    public static ApiException NoRevision(string text) =>
        new(new ApiStatus(500, "",
            $"resourceVersion: Invalid value: \"{text}\": strconv.ParseUint: parsing \"{text}\": invalid syntax"));

    /// <summary>501: the feature is not enabled on this server.</summary>
    public static ApiException NotImplemented(string message) => new(new ApiStatus(501, "NotImplemented", message));

    /// <summary>503: there is no leader, or the server is still starting.</summary>
    public static ApiException ServiceUnavailable(string message, Exception? inner = null) =>
        new(new ApiStatus(503, "ServiceUnavailable", message), inner);

    /// <summary>504: the request timed out. A write may or may not have been applied.</summary>
    public static ApiException Timeout(string message) => new(new ApiStatus(504, "Timeout", message, NoDetails));

    /// <summary>504: the requested revision is newer than the store's.</summary>
    public static ApiException FutureRevision(long revision, long newest)
    {
        var cause = new FieldError("ResourceVersionTooLarge", "", "Too large resource version");
        return new(
            new ApiStatus(504, "Timeout", $"Timeout: Too large resource version: {revision}, current: {newest}",
                NoDetails with { Causes = [cause], RetryAfterSeconds = 1 }));
    }

    /// <summary>
    /// 507: the store is full. kube-apiserver returns 500 with etcd's message, which clients cannot act on.
    /// </summary>
    public static ApiException InsufficientStorage(string message) =>
        new(new ApiStatus(507, "InsufficientStorage", message, NoDetails));

    private static ApiStatusDetails Details(ResourceDescriptor resource, string? name) =>
        new(name, resource.Group, resource.Plural, null, []);

    private static string Qualified(GroupVersionKind kind) => kind.Group.Length == 0
        ? kind.Kind
        : $"{kind.Kind}.{kind.Group}";
}
