using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.Namespaces;
using ControlPlane.Api.Selectors;
using ControlPlane.ApiServer.Admission;
using ControlPlane.ApiServer.Authentication;
using ControlPlane.ApiServer.Authorization;
using ControlPlane.ApiServer.Context;
using ControlPlane.ApiServer.Storage;
using ControlPlane.ApiServer.Writes;

namespace ControlPlane.ApiServer.DynamicAdmission;

/// <summary>Presents a request to webhooks and policies as kube-apiserver would. Not thread-safe.</summary>
internal sealed class ReviewedRequest(AdmissionRequest request, PipelineContext context, IAuthorizer authorizer)
{
    private readonly bool _isScale = request is Draft { Request.IsScale: true };

    /// <summary>The target as the client named it. Other plug-ins see a write to <c>/scale</c> as an update.</summary>
    public AdmissionTarget Target => _isScale ? request.Target with { Subresource = "scale" } : request.Target;

    public string Name => request.Name;

    public ResourceRegistry Kinds => field ??= context.Kinds.At(request.View);

    /// <summary>What a <c>namespaceSelector</c> is matched against, or null if it does not apply.</summary>
    public JsonObject? LabeledNamespace
    {
        get
        {
            if (!IsNamespace) return StoredNamespace;
            return request.Target.WritesObject ? request.Object : request.OldObject;
        }
    }

    private bool IsNamespace => request.Resource == Namespace.Resource;

    private JsonObject? StoredNamespace => field ??= ReadNamespace();

    private JsonObject? ReadNamespace()
    {
        if (!request.Resource.IsNamespaced) return null;
        if (request.NamespaceRecord is { } record)
        {
            return StoredObjects.ToObject(Namespace.Resource, record).ToDocument();
        }

        // A missing namespace has only the label that every namespace has.
        return new()
        {
            ["metadata"] = new JsonObject
            {
                ["name"] = request.Namespace,
                ["labels"] = new JsonObject { ["kubernetes.io/metadata.name"] = request.Namespace },
            },
        };
    }

    public static string NameOf(AdmissionOperation operation) => operation switch
    {
        AdmissionOperation.Create => "CREATE",
        AdmissionOperation.Update => "UPDATE",
        AdmissionOperation.Delete => "DELETE",
        _ => "CONNECT",
    };

    /// <summary>Matches the new or the old object. Connect options match no selector, and a Scale has no labels.
    /// </summary>
    public bool HasObjectMatching(LabelSelector selector) =>
        _isScale ? selector.Matches(new JsonObject())
        : request.Target.Operation != AdmissionOperation.Connect
            && ((request.Object is { } current && selector.Matches(current))
                || (request.OldObject is { } old && selector.Matches(old)));

    /// <summary>Returns a copy of the new object, or null for a delete.</summary>
    /// <param name="version">The version of the resource that matched.</param>
    public JsonObject? ObjectAs(ResourceDescriptor version) => Present(request.Object, version);

    public JsonObject? OldObjectAs(ResourceDescriptor version) => Present(request.OldObject, version);

    /// <summary>Replaces the new object with a changed result of <see cref="ObjectAs"/>.</summary>
    public void Replace(JsonObject changed, ResourceDescriptor version)
    {
        if (_isScale) Scales.SetReplicas(request.Object!, changed, request.Resource);
        else request.Object = Convert(changed, version, request.Resource);
        request.Normalize();
    }

    /// <summary>Runs a step that reads or replaces the objects, calling their conversion webhook if needed.</summary>
    public ValueTask<T> ConvertingAsync<T>(Func<T> step, CancellationToken cancellationToken) =>
        request.Conversion?.RunAsync(step, cancellationToken) ?? new(step());

    /// <summary>Returns an <c>AdmissionRequest</c> without its UID and objects.</summary>
    public JsonObject Describe(ResourceDescriptor version)
    {
        var subresource = Target.Subresource;
        var described = new JsonObject { ["kind"] = KindOf(version), ["resource"] = ResourceOf(version) };
        if (subresource is not null) described["subResource"] = subresource;
        described["requestKind"] = KindOf(request.Resource);
        described["requestResource"] = ResourceOf(request.Resource);
        if (subresource is not null) described["requestSubResource"] = subresource;
        if (Name.Length > 0) described["name"] = Name;
        if ((IsNamespace ? Name : request.Namespace) is { Length: > 0 } space) described["namespace"] = space;
        described["operation"] = NameOf(request.Target.Operation);
        described["userInfo"] = request.Caller.ToUserInfo();
        described["dryRun"] = request.DryRun;
        described["options"] = Options();
        return described;
    }

    /// <summary>Returns the inputs of CEL expressions, each built on first use from the current object.</summary>
    public Func<string, JsonNode?> InputsAs(ResourceDescriptor version)
    {
        var built = new Dictionary<string, JsonNode?>(StringComparer.Ordinal);
        return name => built.TryGetValue(name, out var known) ? known : built[name] = name switch
        {
            "object" => ObjectAs(version),
            "oldObject" => OldObjectAs(version),
            "request" => Describe(version),
            "namespaceObject" => StoredNamespace,
            _ => null,
        };
    }

    /// <summary>Decides a check of CEL's <c>authorizer</c>.</summary>
    public bool Authorize(IReadOnlyDictionary<string, string> check)
    {
        var caller = Get("serviceAccountNamespace") is var space && check.ContainsKey("serviceAccountName")
            ? new Caller(ServiceAccountUser.NameOf(space ?? "", check["serviceAccountName"]),
                ["system:serviceaccounts", $"system:serviceaccounts:{space}"])
            : request.Caller;
        return authorizer.Allows(caller, Get("path") is { } path
            ? AccessRequest.ForPath(check["verb"], path)
            : new(check["verb"], check["group"], check["resource"], Get("subresource"), Get("namespace"), Get("name"),
                ""));

        string? Get(string key) => check.GetValueOrDefault(key) is { Length: > 0 } value ? value : null;
    }

    private JsonObject Convert(JsonObject document, ResourceDescriptor from, ResourceDescriptor to)
    {
        if (from == to) return document;
        if (request.Conversion is { } conversion) return conversion.Convert(document, to);
        var stored = VersionConversion.Encode(document, from);
        if (VersionConversion.NeedsConversion(to)) stored = VersionConversion.Convert(stored, to);
        var converted = (JsonObject)JsonNode.Parse(stored)!;
        converted.Metadata().Restore("resourceVersion", document.Metadata());
        return converted;
    }

    private static JsonObject ResourceOf(ResourceDescriptor resource) =>
        new() { ["group"] = resource.Group, ["version"] = resource.Version, ["resource"] = resource.Plural };

    private JsonObject KindOf(ResourceDescriptor resource)
    {
        var name = Target.Subresource;
        var kind = resource.Subresources.FirstOrDefault(one => one.Name == name)?.Kind ?? resource.Kind;
        return new() { ["group"] = kind.Group, ["version"] = kind.Version, ["kind"] = kind.Kind };
    }

    private JsonObject? Present(JsonObject? document, ResourceDescriptor version)
    {
        if (document is null) return null;
        var copy = (JsonObject)document.DeepClone();
        // Validation removes the resourceVersion from both objects, and a deleted object never has one.
        if (request.OldObject is { } old && old.Text("metadata", "resourceVersion").Length == 0)
        {
            copy.Metadata()["resourceVersion"] = $"{request.OldRevision}";
        }

        // Go always writes the status, so a webhook's patch can add to it.
        if (request is { Subresource: null, Resource.Custom: null } && request.Resource.HasSubresource("status"))
        {
            copy.ObjectOrNew("status");
        }

        return _isScale ? Scales.Of(copy, request.Resource) : Convert(copy, request.Resource, version);
    }

    private JsonObject? Options()
    {
        var operation = request.Target.Operation;
        if (operation == AdmissionOperation.Connect) return null;
        var options = new JsonObject { ["kind"] = $"{operation}Options", ["apiVersion"] = "meta.k8s.io/v1" };
        if (request.DryRun) options["dryRun"] = new JsonArray("All");
        if (request is Draft { Request.FieldManager: { Length: > 0 } manager }) options["fieldManager"] = manager;
        if (request is Draft { Request: { NamesValidation: true } write })
        {
            options["fieldValidation"] = $"{write.Validation}";
        }

        if (request is not DeleteDraft { Options: var delete }) return options;
        if (delete.GracePeriodSeconds is { } seconds) options["gracePeriodSeconds"] = seconds;
        if (delete.Propagation is { } propagation) options["propagationPolicy"] = $"{propagation}";
        if (delete.Uid is { } uid) options.ObjectOrNew("preconditions")["uid"] = uid;
        if (delete.ResourceVersion is { } expected) options.ObjectOrNew("preconditions")["resourceVersion"] = expected;
        return options;
    }
}
