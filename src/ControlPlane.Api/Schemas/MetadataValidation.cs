using System.Text;
using System.Text.Json.Nodes;
using ControlPlane.Api.Documents;
using ControlPlane.Api.Errors;
using ControlPlane.Api.Resources;

namespace ControlPlane.Api.Schemas;

/// <summary>Validates <c>metadata</c>. Only the syntax of names and finalizers depends on the kind.</summary>
public static class MetadataValidation
{
    /// <summary>The maximum total size of all annotation keys and values, in UTF-8 bytes.</summary>
    public const int AnnotationsSizeBytesMax = 256 * 1024;

    private static readonly string[] StandardFinalizers = ["kubernetes", "orphan", "foregroundDeletion"];

    // Fields that keep their stored value if an update omits them.
    private static readonly string[] Inherited = ["name", "namespace", "uid", "creationTimestamp", "generation"];
    private static readonly string[] Immutable =
        ["name", "namespace", "uid", "creationTimestamp", "deletionTimestamp", "deletionGracePeriodSeconds"];

    /// <summary>Returns the error for a name that is invalid for this resource, otherwise null.</summary>
    public static string? NameProblem(ResourceDescriptor resource, string name) =>
        (resource.Group, resource.Plural) switch
        {
            ("", "namespaces" or "services") or ("apps", "statefulsets") => ObjectNames.Dns1123LabelProblem(name),
            ("storage.k8s.io", "csidrivers") => ObjectNames.DriverNameProblem(name),
            ("rbac.authorization.k8s.io", _) or ("" or "events.k8s.io", "events") or ("policy", "poddisruptionbudgets")
                or ("certificates.k8s.io", _)
                or ("networking.k8s.io", "ipaddresses") => ObjectNames.PathSegmentProblem(name),
            _ => ObjectNames.Dns1123SubdomainProblem(name),
        };

    internal static void Validate(JsonObject metadata, ResourceDescriptor resource, FieldErrors errors)
    {
        var generateName = metadata.Text("generateName");
        // A trailing dash is allowed, because a suffix is appended.
        var prefix = generateName.Length > 1 && generateName.EndsWith('-')
            ? string.Concat(generateName.AsSpan(0, generateName.Length - 1), "a") : generateName;
        if (prefix.Length > 0 && NameProblem(resource, prefix) is { } prefixProblem)
        {
            errors.Invalid("metadata.generateName", Quote(generateName), prefixProblem);
        }

        var name = metadata.Text("name");
        if (name.Length == 0) errors.Required("metadata.name", "name or generateName is required");
        else if (NameProblem(resource, name) is { } nameProblem)
        {
            errors.Invalid("metadata.name", Quote(name), nameProblem);
        }

        ValidateNamespace(metadata.Text("namespace"), resource, errors);
        if (JsonNumbers.TryRead(metadata["generation"], out var generation) && generation < 0)
        {
            errors.Invalid("metadata.generation", $"{generation}", "must be greater than or equal to 0");
        }

        ValidateLabels(metadata["labels"] as JsonObject, "metadata.labels", errors);
        ValidateAnnotations(metadata["annotations"] as JsonObject, "metadata.annotations", errors);
        ValidateOwners(metadata["ownerReferences"] as JsonArray, errors);
        ValidateFinalizers(metadata.Texts("finalizers"), resource, errors);
    }

    /// <summary>Validates the labels of an object or template.</summary>
    public static void ValidateLabels(JsonObject? labels, string field, FieldErrors errors)
    {
        if (labels is null) return;
        foreach (var (key, node) in labels)
        {
            if (ObjectNames.QualifiedNameProblem(key) is { } keyProblem) errors.Invalid(field, Quote(key), keyProblem);
            var value = node.Text();
            if (ObjectNames.LabelValueProblem(value) is { } valueProblem)
            {
                errors.Invalid(field, Quote(value), valueProblem);
            }
        }
    }

    /// <summary>Validates the annotations of an object or template.</summary>
    public static void ValidateAnnotations(JsonObject? annotations, string field, FieldErrors errors)
    {
        if (annotations is null) return;
        long sizeBytes = 0;
        foreach (var (key, node) in annotations)
        {
            // Annotation keys may contain uppercase letters.
            if (ObjectNames.QualifiedNameProblem(key.ToLowerInvariant()) is { } problem)
            {
                errors.Invalid(field, Quote(key), problem);
            }

            sizeBytes += Encoding.UTF8.GetByteCount(key);
            sizeBytes += Encoding.UTF8.GetByteCount(node.Text());
        }

        if (sizeBytes > AnnotationsSizeBytesMax) errors.TooLong(field, AnnotationsSizeBytesMax);
    }

    /// <summary>
    /// Copies into <paramref name="updated"/> the immutable metadata that the client omitted (name, namespace, UID,
    /// creation time and generation), and restores the deletion fields, which an update cannot change.
    /// </summary>
    public static void CarryOver(JsonObject updated, JsonObject existing)
    {
        if (existing["metadata"] is not JsonObject source) return;
        if (updated["metadata"] is not JsonObject target) updated["metadata"] = target = [];
        foreach (var name in Inherited)
        {
            if (target[name] is null && source[name] is { } value) target[name] = value.DeepClone();
        }

        if (source["deletionTimestamp"] is null)
        {
            // Only a DELETE request can set these.
            target.Remove("deletionTimestamp");
            target.Remove("deletionGracePeriodSeconds");
            return;
        }

        target["deletionTimestamp"] = source["deletionTimestamp"]!.DeepClone();
        if (source["deletionGracePeriodSeconds"] is { } seconds)
        {
            target["deletionGracePeriodSeconds"] = seconds.DeepClone();
        }
    }

    internal static void ValidateUpdate(JsonObject updated, JsonObject existing, FieldErrors errors)
    {
        if (existing["deletionTimestamp"] is not null)
        {
            var before = existing.Texts("finalizers");
            var added = updated.Texts("finalizers").Except(before).ToList();
            if (added.Count > 0)
            {
                errors.Forbidden("metadata.finalizers",
                    "no new finalizers can be added if the object is being deleted, found new finalizers"
                    + $" [{string.Join(", ", added.Select(Quote))}]");
            }
        }

        foreach (var name in Immutable)
        {
            var value = updated[name];
            if (value is null || JsonNode.DeepEquals(value, existing[name])) continue;
            errors.Invalid($"metadata.{name}", value.ToJsonString(), "field is immutable");
        }
    }

    private static void ValidateNamespace(string @namespace, ResourceDescriptor resource, FieldErrors errors)
    {
        if (!resource.IsNamespaced)
        {
            if (@namespace.Length > 0) errors.Forbidden("metadata.namespace", "not allowed on this type");
            return;
        }

        if (@namespace.Length == 0) errors.Required("metadata.namespace");
        else if (ObjectNames.Dns1123LabelProblem(@namespace) is { } problem)
        {
            errors.Invalid("metadata.namespace", Quote(@namespace), problem);
        }
    }

    private static void ValidateOwners(JsonArray? owners, FieldErrors errors)
    {
        if (owners is null) return;
        string? controller = null;
        foreach (var owner in owners.OfType<JsonObject>())
        {
            const string field = "metadata.ownerReferences";
            var kind = owner.Text("kind");
            var apiVersion = owner.Text("apiVersion");
            if (GroupVersionKind.From(apiVersion, kind).Version.Length == 0 || apiVersion.Split('/').Length > 2)
            {
                errors.Invalid($"{field}.apiVersion", Quote(apiVersion), "version must not be empty");
            }

            if (kind.Length == 0) errors.Invalid($"{field}.kind", Quote(kind), "must not be empty");
            if (owner.Text("name").Length == 0) errors.Invalid($"{field}.name", "\"\"", "must not be empty");
            if (owner.Text("uid").Length == 0) errors.Invalid($"{field}.uid", "\"\"", "must not be empty");
            if (kind == "Event" && apiVersion == "v1")
            {
                errors.Invalid(field, Quote($"{apiVersion}, Kind={kind}"),
                    $"{apiVersion}, Kind={kind} is disallowed from being an owner");
            }

            if (owner["controller"] is not JsonValue flag || !flag.TryGetValue<bool>(out var isController)
                || !isController)
            {
                continue;
            }

            var label = Excerpt.Of($"{kind}/{owner.Text("name")}", 320);
            if (controller is not null)
            {
                errors.Invalid(field, Quote(label), "Only one reference can have Controller set to true."
                    + $" Found \"true\" in references for {controller} and {label}");
            }
            controller ??= label;
        }
    }

    /// <summary>Warns about the finalizers without a domain that a write adds to a custom object.</summary>
    public static void WarnAboutFinalizers(JsonObject document, JsonObject? existing, ICollection<string> warnings)
    {
        var added = document.Texts("metadata", "finalizers").Except(existing.Texts("metadata", "finalizers"));
        foreach (var name in added.Where(LacksDomain))
        {
            warnings.Add($"metadata.finalizers: {Quote(name)}: prefer a domain-qualified finalizer name"
                + $"{(name.Contains('.') ? " including a path (/)" : "")} to avoid accidental conflicts with other"
                + " finalizer writers");
        }
    }

    /// <summary>Removes the owner references that repeat an earlier one exactly, with a warning.</summary>
    public static void RemoveDuplicateOwners(JsonObject metadata, ICollection<string> warnings)
    {
        if (metadata["ownerReferences"] is not JsonArray { Count: > 1 } owners) return;
        var seen = new HashSet<string?>();
        if (owners.RemoveAll(owner => !seen.Add(owner?.ToJsonString())) == 0) return;
        warnings.Add("metadata.ownerReferences: duplicate entries were removed; list each owner once");
    }

    private static bool LacksDomain(string finalizer) =>
        !finalizer.Contains('/') && !StandardFinalizers.Contains(finalizer);

    // Kubernetes has this rule only for the kinds that share the validation of its core group.
    private static bool RequiresFinalizerDomain(ResourceDescriptor resource) => resource.Custom is null
        && resource.Group is not ("coordination.k8s.io" or "apiextensions.k8s.io" or "apiregistration.k8s.io"
            or "admissionregistration.k8s.io" or "node.k8s.io" or "policy" or "controlplane.dev")
        && resource is not { Group: "", Plural: "events" };

    private static void ValidateFinalizers(IReadOnlyList<string> names, ResourceDescriptor resource, FieldErrors errors)
    {
        foreach (var name in names)
        {
            if (ObjectNames.QualifiedNameProblem(name) is { } problem)
            {
                errors.Invalid("metadata.finalizers", Quote(name), problem);
            }
            else if (LacksDomain(name) && RequiresFinalizerDomain(resource))
            {
                errors.Invalid("metadata.finalizers", Quote(name),
                    "name is neither a standard finalizer name nor is it fully qualified");
            }
        }

        if (names.Contains("orphan") && names.Contains("foregroundDeletion"))
        {
            errors.Invalid("metadata.finalizers", $"[{string.Join(", ", names.Select(Quote))}]",
                "foregroundDeletion and orphan cannot be both set");
        }
    }

    private static string Quote(string text) => $"\"{text}\"";
}
