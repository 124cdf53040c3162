using System.Collections.Concurrent;
using System.Text.Json;
using System.Text.Json.Nodes;
using ControlPlane.ApiServer.Authentication;
using ControlPlane.ApiServer.Authorization;

namespace ControlPlane.ApiServer.Auditing;

/// <summary>The audit event of one request, which is logged at each stage. Not thread-safe.</summary>
public sealed class AuditRecord
{
    // Twice the largest object, so that only lists are truncated.
    private const int BodySizeBytesMax = 3 << 20;

    // Webhooks and policies choose these. The length is Kubernetes' limit for a policy's annotation.
    private const int AnnotationCountMax = 256, AnnotationLengthMax = 10 * 1024;

    private static readonly JsonDocumentOptions Strict = new() { AllowDuplicateProperties = false, MaxDepth = 500 };

    private static readonly AsyncLocal<AuditRecord?> Ambient = new();

    private readonly ConcurrentDictionary<string, string> _annotations = new(concurrencyLevel: 1, capacity: 3);
    private readonly AuditLog _log;
    private readonly AuditRule _rule;
    private readonly AccessRequest _access;
    private readonly JsonObject _event;
    private bool _isComplete;

    internal AuditRecord(AuditLog log, AuditRule rule, Caller caller, AccessRequest access, AuditOrigin origin,
        string? uri, string? version)
    {
        _log = log;
        _rule = rule;
        _access = access;
        Id = origin.Id ?? Guid.NewGuid().ToString();
        version ??= access.Version;
        _event = new()
        {
            ["kind"] = "Event",
            ["apiVersion"] = "audit.k8s.io/v1",
            ["level"] = rule.Level.ToString(),
            ["auditID"] = Id,
            ["stage"] = "",
            ["requestURI"] = uri ?? PathOf(access, version),
            ["verb"] = access.Verb,
            ["user"] = caller.ToUserInfo(),
            ["requestReceivedTimestamp"] = Timestamps.FormatMicro(log.Now),
        };
        _event.SetTexts("sourceIPs", origin.Addresses);
        SetIfAny(_event, "userAgent", origin.UserAgent);
        if (origin.Via is { } via) Annotate("controlplane.dev/via", via);
        if (!access.IsResource) return;
        var target = _event.ObjectOrNew("objectRef");
        SetIfAny(target, "resource", access.Resource);
        SetIfAny(target, "namespace", access.Namespace);
        SetIfAny(target, "name", access.Name);
        SetIfAny(target, "apiGroup", access.Group);
        SetIfAny(target, "apiVersion", version);
        SetIfAny(target, "subresource", access.Subresource);
    }

    internal string Id { get; }

    /// <summary>The record that admission plug-ins annotate, or null if the request is not audited.</summary>
    internal static AuditRecord? Current
    {
        get => Ambient.Value;
        set => Ambient.Value = value;
    }

    /// <summary>Sets an annotation. Unlike the other members, this is thread-safe.</summary>
    public AuditRecord Annotate(string key, string value)
    {
        if (_annotations.Count >= AnnotationCountMax) return this;
        _annotations[key] = value[..Math.Min(value.Length, AnnotationLengthMax)];
        return this;
    }

    /// <summary>Sets an annotation for a webhook or policy, which must not replace one of the server's.</summary>
    internal void AnnotateFor(string owner, string key, string value)
    {
        // Kubernetes requires a qualified name.
        if (key.Length is > 0 and <= 63 && !_annotations.ContainsKey($"{owner}/{key}"))
        {
            Annotate($"{owner}/{key}", value);
        }
    }

    /// <summary>Logs the last stage.</summary>
    /// <param name="error">The error that the client got, whose code takes precedence.</param>
    public void Complete(int code, ApiStatus? error = null)
    {
        if (error is not null)
        {
            var status = _event.ObjectOrNew("responseStatus");
            status["status"] = "Failure";
            status["reason"] = error.Reason;
            // A validation error quotes the invalid value, also in its causes.
            var isSensitive = AuditPolicy.IsSensitive(_access);
            if (!isSensitive) status["message"] = error.Message;
            var details = isSensitive && error.Details is { } whole ? whole with { Causes = [] } : error.Details;
            if (details is not null) status["details"] = details.ToDocument();
        }

        Write(AuditStage.ResponseComplete, error?.Code ?? code);
        _isComplete = true;
    }

    internal AuditRecord SetDecision(bool isAllowed) =>
        Annotate("authorization.k8s.io/decision", isAllowed ? "allow" : "forbid");

    /// <summary>Corrects the verb of a request that turns out to need another permission.</summary>
    internal AuditRecord SetVerb(string verb)
    {
        _event["verb"] = verb;
        return this;
    }

    internal void SetImpersonated(Caller caller) => _event["impersonatedUser"] = caller.ToUserInfo();

    internal void SetRequest(JsonNode body)
    {
        SetName(body.Text("metadata", "name"));
        if (Includes(AuditLevel.Request)) _event["requestObject"] = Trim(body.DeepClone());
    }

    internal AuditRecord SetRequest(ReadOnlySpan<byte> json)
    {
        if (Includes(AuditLevel.Request) && Parse(json) is { } body) _event["requestObject"] = body;
        return this;
    }

    internal void SetResponse(ReadOnlySpan<byte> json)
    {
        if (_access.Verb == "create") SetName(MetadataReader.Name(json));
        if (Includes(AuditLevel.RequestResponse) && Parse(json) is { } body) _event["responseObject"] = body;
    }

    /// <param name="items">Enumerated only if the rule logs responses.</param>
    internal void SetResponse(GroupVersionKind kind, IEnumerable<ResourceObject> items)
    {
        if (!Includes(AuditLevel.RequestResponse)) return;
        var list = new JsonArray();
        var size = 0;
        foreach (var item in items.TakeWhile(item => (size += item.Content.Length) <= BodySizeBytesMax))
        {
            list.Add(Parse(item.Json.Span));
        }

        if (size > BodySizeBytesMax) Annotate("audit.k8s.io/truncated", "true");
        _event["responseObject"] =
            new JsonObject { ["kind"] = $"{kind.Kind}List", ["apiVersion"] = kind.ApiVersion, ["items"] = list };
    }

    /// <summary>Logs that a long-running request was accepted.</summary>
    public void StartResponse() => Write(AuditStage.ResponseStarted, 200);

    internal void Write(AuditStage stage, int? code)
    {
        if (_isComplete || _rule.OmitStages.Contains(stage)) return;
        _event["stage"] = stage.ToString();
        _event["stageTimestamp"] = Timestamps.FormatMicro(_log.Now);
        if (code is not null)
        {
            var status = _event.ObjectOrNew("responseStatus");
            status["metadata"] = new JsonObject();
            status["code"] = code;
        }

        foreach (var (key, value) in _annotations) _event.ObjectOrNew("annotations")[key] = value;
        _log.Write(_event);
    }

    private bool Includes(AuditLevel level) => _access.IsResource && _rule.Level >= level;

    // The path of a create has no name.
    private void SetName(string name)
    {
        if (_access is { IsResource: true, Verb: "create", Name: null } && name.Length <= 253)
        {
            SetIfAny(_event.ObjectOrNew("objectRef"), "name", name);
        }
    }

    private JsonNode? Parse(ReadOnlySpan<byte> json)
    {
        try
        {
            return json.IsEmpty ? null : Trim(JsonNode.Parse(json, documentOptions: Strict));
        }
        catch (JsonException)
        {
            Annotate("audit.k8s.io/truncated", "true");
            return null;
        }
    }

    private JsonNode? Trim(JsonNode? body)
    {
        if (_rule.OmitManagedFields) body.Object("metadata")?.Remove("managedFields");
        return body;
    }

    private static string PathOf(in AccessRequest access, string version)
    {
        if (!access.IsResource) return access.Path;
        var scope = access.Namespace is null || access.Resource == "namespaces" ? null
            : $"namespaces/{access.Namespace}";
        var root = access.Group.Length == 0 ? "/api" : $"/apis/{access.Group}";
        string?[] parts = [root, version, scope, access.Resource, access.Name, access.Subresource];
        return string.Join('/', parts.OfType<string>());
    }

    private static void SetIfAny(JsonObject owner, string name, string? value)
    {
        if (!string.IsNullOrEmpty(value)) owner[name] = value;
    }
}
