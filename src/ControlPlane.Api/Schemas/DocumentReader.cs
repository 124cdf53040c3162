using System.Text;
using System.Text.Json;
using System.Text.Json.Nodes;
using ControlPlane.Api.Documents;
using ControlPlane.Api.Errors;
using ControlPlane.Api.Resources;

namespace ControlPlane.Api.Schemas;

/// <summary>What <c>?fieldValidation=</c> asks for.</summary>
public enum FieldValidation
{
    Ignore,
    Warn,
    Strict,
}

/// <summary>From the bytes of a request to a clean document: parsed with limits, duplicate keys seen, typed against the
/// schema, unknown fields pruned.</summary>
public static class DocumentReader
{
    /// <summary>Deeper documents are refused. No kind needs it, and readers of System.Text.Json stop at 64 unless told
    /// otherwise; this leaves room for the list or event around an object.</summary>
    public const int DepthMax = 60;

    /// <summary>Bodies with more values are refused: a value of two bytes takes about a hundred in memory, and its
    /// checks keep a processor busy that other clients wait for. Objects of real clusters have some thousands.</summary>
    public const int ValueCountMax = 100_000;

    /// <summary>How many mistakes of one kind are told in one answer, as by a real server; the rest is found by
    /// correcting these.</summary>
    internal const int ComplaintCountMax = 100;

    /// <summary>Parses JSON. Depth at most <see cref="DepthMax"/>; duplicate keys are reported to
    /// <paramref name="duplicates"/> by path, each once and at most 100; the last value wins.</summary>
    /// <param name="expectedKind">For the message: what was hoped for, such as <c>Job</c>; null when anything would
    /// do.</param>
    /// <exception cref="ApiException">400 with position and remedy for what is not JSON or not an object.</exception>
    public static JsonObject Parse(
        ReadOnlySpan<byte> utf8, ICollection<string> duplicates, string? expectedKind = null) =>
        new JsonDocumentParser(duplicates, expectedKind).ParseObject(utf8);

    /// <summary>Parses any JSON value.</summary>
    /// <exception cref="ApiException">400 with position and remedy for what is not JSON.</exception>
    public static JsonNode? ParseAny(ReadOnlySpan<byte> utf8) => new JsonDocumentParser([], null).ParseAny(utf8);

    /// <summary>Parses a patch: an object, or a list of operations.</summary>
    /// <exception cref="ApiException">400 for what is not JSON, for null, and for a key that is set twice: which of the
    /// two is meant cannot be told.</exception>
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

    /// <summary>Parses patches with the same checks as <see cref="ParsePatch"/>, for a reader that changes nothing in
    /// them. The result points into the bytes; the caller disposes it.</summary>
    /// <exception cref="ApiException">400, 413.</exception>
    public static JsonDocument ParsePatchesToRead(ReadOnlyMemory<byte> utf8)
    {
        JsonDocumentParser.RequireFewValues(utf8.Span);
        // JsonDocument checks a text only when it is asked for it.
        if (!Ascii.IsValid(utf8.Span) || utf8.Span.IndexOf("\\u"u8) >= 0) ParsePatch(utf8.Span);
        try
        {
            return JsonDocument.Parse(utf8, new() { MaxDepth = DepthMax, AllowDuplicateProperties = false });
        }
        catch (JsonException broken)
        {
            // Says better what is wrong, and where.
            ParsePatch(utf8.Span);
            throw ApiErrors.BadRequest($"error decoding patch: {broken.Message}");
        }
    }

    /// <summary>Types, prunes and reports: wrong types are refused, unknown and duplicate fields are refused (Strict),
    /// warned about (Warn) or dropped (Ignore).</summary>
    /// <param name="document">Changed in place: unknown fields leave, nulls that mean "absent" leave, quantities and
    /// times get their canonical spelling,
    /// <c>apiVersion</c> and <c>kind</c> are filled in, and fields get canonical order (apiVersion, kind, metadata,
    /// then as sent).</param>
    /// <param name="warnings">Out: texts for <c>Warning:</c> headers, in a real server's words (<c>unknown field
    /// "spec.x"</c>).</param>
    /// <exception cref="ApiException">400, in a real server's words.</exception>
    public static void Clean(JsonObject document, ResourceDescriptor resource, FieldValidation validation,
        ICollection<string> duplicates, ICollection<string> warnings) =>
        Clean(document, new DocumentCleaner(resource.Kind), resource.Kind, SchemaCatalog.BuiltIn.Of(resource),
            validation, duplicates, warnings);

    /// <summary>The same for a document that a patch has changed.</summary>
    /// <exception cref="ApiException">422 for a value of the wrong type, which the patch must have brought, and for
    /// unknown fields when they are refused.</exception>
    public static void CleanPatched(JsonObject document, ResourceDescriptor resource, JsonNode patch,
        FieldValidation validation, ICollection<string> warnings) =>
        Clean(document, new DocumentCleaner(resource.Kind, patch), resource.Kind, SchemaCatalog.BuiltIn.Of(resource),
            validation, [], warnings);

    /// <summary>The same for kinds without a resource of their own that travel on subresources and as options:
    /// <c>Binding</c>, <c>Scale</c>, <c>DeleteOptions</c>.</summary>
    /// <exception cref="ApiException">400, in a real server's words.</exception>
    public static void Clean(JsonObject document, GroupVersionKind kind, FieldValidation validation,
        ICollection<string> duplicates, ICollection<string> warnings)
    {
        var catalog = SchemaCatalog.BuiltIn;
        // Option types belong to every group version, so no kind names them in the facts.
        var name = catalog.NameOf(kind) ?? $"io.k8s.apimachinery.pkg.apis.meta.v1.{kind.Kind}";
        if (!catalog.Contains(name))
        {
            throw ApiErrors.BadRequest($"no kind \"{kind.Kind}\" is registered for version \"{kind.ApiVersion}\"");
        }

        Clean(document, new DocumentCleaner(kind), kind, catalog.Get(name), validation, duplicates, warnings);
    }

    private static void Clean(
        JsonObject document, DocumentCleaner cleaner, GroupVersionKind kind, SchemaNode schema, FieldValidation validation, ICollection<string> duplicates, ICollection<string> warnings)
    {
        RequireKind(document, kind);
        var sent = duplicates.Count > 0 ? document.DeepClone() : null;
        cleaner.Clean(document, schema);
        Report(cleaner.Unknown, kind, validation, duplicates, warnings, cleaner, sent);
    }

    /// <summary>Refuses unknown and duplicate fields, or warns about them.</summary>
    /// <param name="sent">The document before pruning, to report fields in its order. Null: duplicates come first.
    /// </param>
    /// <exception cref="ApiException">400 when they are to be refused; 422 if the cleaner is of a patch.
    /// </exception>
    internal static void Report(IReadOnlyCollection<UnknownField> unknownFields, GroupVersionKind kind,
        FieldValidation validation, ICollection<string> duplicates, ICollection<string> warnings,
        DocumentCleaner? cleaner = null, JsonNode? sent = null)
    {
        if (validation == FieldValidation.Ignore || (unknownFields.Count == 0 && duplicates.Count == 0)) return;
        var isStrict = validation == FieldValidation.Strict;
        var texts = duplicates.Select(path => (Path: path, Text: $"duplicate field \"{path}\""))
            .Concat(unknownFields.Select(field => (field.Path, Text: isStrict ? field.TextWithRemedy : field.Text)))
            .OrderBy(field => DocumentOrder.KeyOf(sent, field.Path), StringComparer.Ordinal)
            .Select(field => field.Text);
        if (!isStrict)
        {
            foreach (var text in texts) warnings.Add(text);
            return;
        }

        throw (cleaner ?? new(kind)).Refuse($"strict decoding error: {string.Join(", ", texts)}");
    }

    /// <summary>Checks <c>apiVersion</c> and <c>kind</c>, and fills in those that are absent or empty.</summary>
    /// <exception cref="ApiException">400 when the document is of another kind.</exception>
    public static void RequireKind(JsonObject document, GroupVersionKind expected)
    {
        RequireText(document, "apiVersion", expected.ApiVersion, expected);
        RequireText(document, "kind", expected.Kind, expected);
        var (apiVersion, kind) = (document.Text("apiVersion"), document.Text("kind"));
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

    private static void RequireText(JsonObject document, string name, string example, GroupVersionKind expected)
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
