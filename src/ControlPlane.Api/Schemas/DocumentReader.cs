using System.Text;
using System.Text.Json;
using System.Text.Json.Nodes;
using ControlPlane.Api.Documents;
using ControlPlane.Api.Errors;
using ControlPlane.Api.Resources;

namespace ControlPlane.Api.Schemas;

/// <summary>The values of the <c>fieldValidation</c> query parameter.</summary>
public enum FieldValidation
{
    Ignore,
    Warn,
    Strict,
}

/// <summary>
/// Decodes request bodies: parses them with limits, detects duplicate keys, checks types against the schema and prunes
/// unknown fields.
/// </summary>
public static class DocumentReader
{
    /// <summary>
    /// The maximum nesting depth. System.Text.Json's default limit is 64, so this leaves room for an enclosing list or
    /// watch event.
    /// </summary>
    public const int DepthMax = 60;

    /// <summary>
    /// The maximum number of values in a body. A two-byte value takes about 100 bytes of memory, and validating it uses
    /// CPU that other clients need. Real objects have at most a few thousand.
    /// </summary>
    public const int ValueCountMax = 100_000;

    /// <summary>The maximum number of errors of one type in a response, as in kube-apiserver.</summary>
    internal const int ErrorCountMax = 100;

    /// <summary>
    /// Parses a JSON object of at most <see cref="DepthMax"/> levels. For a duplicate key the last value wins, and up
    /// to 100 distinct paths are added to <paramref name="duplicates"/>.
    /// </summary>
    /// <param name="expectedKind">The expected kind, such as <c>Job</c>, for error messages. May be null.</param>
    /// <exception cref="ApiException">
    /// 400 if the input is not a JSON object. The message includes the position.
    /// </exception>
    public static JsonObject Parse(
        ReadOnlySpan<byte> utf8, ICollection<string> duplicates, string? expectedKind = null) =>
        new JsonDocumentParser(duplicates, expectedKind).ParseObject(utf8);

    /// <summary>Parses any JSON value.</summary>
    /// <exception cref="ApiException">
    /// 400 if the input is not valid JSON. The message includes the position.
    /// </exception>
    public static JsonNode? ParseAny(ReadOnlySpan<byte> utf8) => new JsonDocumentParser([], null).ParseAny(utf8);

    /// <summary>Parses a patch, which is an object or a list of operations.</summary>
    /// <exception cref="ApiException">
    /// 400 for invalid JSON, null, or a duplicate key, which would be ambiguous.
    /// </exception>
    public static JsonNode ParsePatch(ReadOnlySpan<byte> utf8)
    {
        var duplicates = new List<string>();
        var patch = new JsonDocumentParser(duplicates, null, "error decoding patch").ParseAny(utf8);
        if (duplicates.Count > 0)
        {
            throw ApiErrors.BadRequest(
                $"error decoding patch: duplicate field \"{duplicates[0]}\": keep one of the two");
        }

        return patch
            ?? throw ApiErrors.BadRequest(
                "error decoding patch: it is null; send a JSON object, or a list of operations");
    }

    /// <summary>
    /// Parses patches for read-only use, with the same checks as <see cref="ParsePatch"/>. The result references the
    /// input bytes, and the caller must dispose it.
    /// </summary>
    /// <exception cref="ApiException">400 for invalid JSON, or 413 for too many values.</exception>
    public static JsonDocument ParsePatchesToRead(ReadOnlyMemory<byte> utf8)
    {
        JsonDocumentParser.EnforceValueLimit(utf8.Span);
        // JsonDocument validates a string's encoding only on access.
        if (!Ascii.IsValid(utf8.Span) || utf8.Span.IndexOf("\\u"u8) >= 0) ParsePatch(utf8.Span);
        try
        {
            return JsonDocument.Parse(utf8, new() { MaxDepth = DepthMax, AllowDuplicateProperties = false });
        }
        catch (JsonException broken)
        {
            // Parse again for a better error message with a position.
            ParsePatch(utf8.Span);
            throw ApiErrors.BadRequest($"error decoding patch: {broken.Message}");
        }
    }

    /// <summary>
    /// Checks types and prunes a document. Wrong types are rejected. Unknown and duplicate fields are rejected
    /// (<c>Strict</c>), reported as warnings (<c>Warn</c>) or dropped silently (<c>Ignore</c>).
    /// </summary>
    /// <param name="document">
    /// Modified in place: unknown fields and nulls are removed, quantities and times are canonicalized, and
    /// <c>apiVersion</c> and <c>kind</c> are filled in and moved to the front, followed by <c>metadata</c>.
    /// </param>
    /// <param name="warnings">
    /// Receives the messages for <c>Warning</c> headers, such as <c>unknown field "spec.x"</c>.
    /// </param>
    /// <exception cref="ApiException">400, with kube-apiserver's message.</exception>
    public static void Clean(JsonObject document, ResourceDescriptor resource, FieldValidation validation,
        ICollection<string> duplicates, ICollection<string> warnings) =>
        Clean(document, new DocumentCleaner(resource.Kind), resource.Kind, SchemaCatalog.BuiltIn.Of(resource),
            validation, duplicates, warnings);

    /// <summary>Cleans a document after a patch has been applied to it.</summary>
    /// <exception cref="ApiException">
    /// 422 for a value of the wrong type, or for unknown fields under strict validation.
    /// </exception>
    public static void CleanPatched(JsonObject document, ResourceDescriptor resource, JsonNode patch,
        FieldValidation validation, ICollection<string> warnings) =>
        Clean(document, new DocumentCleaner(resource.Kind, patch), resource.Kind, SchemaCatalog.BuiltIn.Of(resource),
            validation, [], warnings);

    /// <summary>
    /// Cleans a subresource body or options object that has no resource of its own, such as <c>Binding</c>,
    /// <c>Scale</c> or <c>DeleteOptions</c>.
    /// </summary>
    /// <exception cref="ApiException">400, with kube-apiserver's message.</exception>
    public static void Clean(JsonObject document, GroupVersionKind kind, FieldValidation validation,
        ICollection<string> duplicates, ICollection<string> warnings)
    {
        var catalog = SchemaCatalog.BuiltIn;
        // Options types exist in every group version, so the catalog does not list them by kind.
        var name = catalog.NameOf(kind) ?? $"io.k8s.apimachinery.pkg.apis.meta.v1.{kind.Kind}";
        if (!catalog.Contains(name))
        {
            throw ApiErrors.BadRequest($"no kind \"{kind.Kind}\" is registered for version \"{kind.ApiVersion}\"");
        }

        Clean(document, new DocumentCleaner(kind), kind, catalog.Get(name), validation, duplicates, warnings);
    }

    private static void Clean(
        JsonObject document, DocumentCleaner cleaner, GroupVersionKind kind, SchemaNode schema,
        FieldValidation validation, ICollection<string> duplicates, ICollection<string> warnings)
    {
        RequireKind(document, kind);
        var sent = duplicates.Count > 0 ? document.DeepClone() : null;
        cleaner.Clean(document, schema);
        Report(cleaner.Unknown, kind, validation, duplicates, warnings, cleaner, sent);
    }

    /// <summary>Rejects or warns about unknown and duplicate fields.</summary>
    /// <param name="sent">
    /// The document before pruning, which determines the order of the messages. If null, duplicates come first.
    /// </param>
    /// <exception cref="ApiException">400 under strict validation, or 422 if the cleaner is for a patch.</exception>
    internal static void Report(IReadOnlyCollection<UnknownField> unknownFields, GroupVersionKind kind,
        FieldValidation validation, ICollection<string> duplicates, ICollection<string> warnings,
        DocumentCleaner? cleaner = null, JsonNode? sent = null)
    {
        if (validation == FieldValidation.Ignore || (unknownFields.Count == 0 && duplicates.Count == 0)) return;
        var isStrict = validation == FieldValidation.Strict;
        var texts = duplicates.Select(path => (Path: path, Text: $"duplicate field \"{path}\""))
            .Concat(unknownFields.Select(field => (field.Path, Text: isStrict ? field.TextWithSuggestion : field.Text)))
            .OrderBy(field => DocumentOrder.KeyOf(sent, field.Path), StringComparer.Ordinal)
            .Select(field => field.Text);
        if (!isStrict)
        {
            foreach (var text in texts) warnings.Add(text);
            return;
        }

        throw (cleaner ?? new(kind)).Reject($"strict decoding error: {string.Join(", ", texts)}");
    }

    /// <summary>Checks <c>apiVersion</c> and <c>kind</c>, filling them in if they are absent or empty.</summary>
    /// <exception cref="ApiException">400 if the document is of another kind.</exception>
    public static void RequireKind(JsonObject document, GroupVersionKind expected)
    {
        RequireString(document, "apiVersion", expected.ApiVersion, expected);
        RequireString(document, "kind", expected.Kind, expected);
        var apiVersion = document.Text("apiVersion");
        var kind = document.Text("kind");
        var sent = GroupVersionKind.From(
            apiVersion.Length == 0 ? expected.ApiVersion : apiVersion, kind.Length == 0 ? expected.Kind : kind);
        if (sent != expected)
        {
            throw ApiErrors.BadRequest($"{sent.Kind} in version \"{sent.Version}\" cannot be handled as a"
                + $" {expected.Kind}: this path takes apiVersion \"{expected.ApiVersion}\", kind \"{expected.Kind}\","
                + $" and got apiVersion \"{apiVersion}\", kind \"{kind}\"");
        }

        if (apiVersion.Length == 0) document["apiVersion"] = expected.ApiVersion;
        if (kind.Length == 0) document["kind"] = expected.Kind;
        MoveTo(document, "apiVersion", 0);
        MoveTo(document, "kind", 1);
        if (document.ContainsKey("metadata")) MoveTo(document, "metadata", 2);
    }

    private static void RequireString(JsonObject document, string name, string example, GroupVersionKind expected)
    {
        if (document[name] is not { } value || value.GetValueKind() == JsonValueKind.String) return;
        throw ApiErrors.BadRequest($"the object provided is unrecognized (must be of type {expected.Kind}):"
            + $" couldn't get version/kind; {name} must be a string, such as \"{example}\"");
    }

    private static void MoveTo(JsonObject document, string name, int index)
    {
        var from = document.IndexOf(name);
        if (from == index) return;
        var node = document[name];
        document.RemoveAt(from);
        document.Insert(index, name, node);
    }
}
