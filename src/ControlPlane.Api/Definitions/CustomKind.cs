using System.Collections.Immutable;
using System.Text.Json.Nodes;
using ControlPlane.Api.Errors;
using ControlPlane.Api.Resources;
using ControlPlane.Api.Rules;
using ControlPlane.Api.Schemas;
using ControlPlane.Api.Tables;

namespace ControlPlane.Api.Definitions;

/// <summary>Everything that the server needs to serve one version of a custom kind. Immutable.</summary>
public sealed class CustomKind : ICustomKind
{
    private static readonly SchemaNode Metadata =
        SchemaCatalog.BuiltIn.Get("io.k8s.apimachinery.pkg.apis.meta.v1.ObjectMeta");

    private readonly GroupVersionKind _kind;
    private readonly CustomDefinition _definition;

    internal CustomKind(CustomDefinition definition, GroupVersionKind kind, JsonObject version, VersionSchema schema)
    {
        _definition = definition;
        _kind = kind;
        Schema = schema;
        var columns = PrinterColumn.AllOf(version);
        Columns = [new("Name", "string", "name", 0), .. columns.Select(column => column.Column)];
        Scale = ScalePaths.Of(version);
        Rules = new CustomRules(schema, version, columns);
    }

    /// <summary>Returns the descriptor's custom kind, or null for a built-in kind.</summary>
    public static CustomKind? Of(ResourceDescriptor resource) => resource.Custom as CustomKind;

    public ResourceDescriptor StoredAs => _definition.Stored;

    /// <summary>The <c>kind</c> of a list of these objects.</summary>
    public string ListKind => _definition.ListKind is "" ? $"{_kind.Kind}List" : _definition.ListKind;

    /// <summary>An opaque string that changes whenever the definition's spec changes.</summary>
    public string Fingerprint => _definition.Fingerprint;

    /// <summary>The columns of <c>kubectl get</c>, starting with the name.</summary>
    public ImmutableArray<TableColumn> Columns { get; }

    /// <summary>The fields that back <c>/scale</c>, or null if the kind has no scale subresource.</summary>
    public ScalePaths? Scale { get; }

    /// <summary>The JSON of <c>spec.conversion.webhook</c>, or null if the strategy is <c>None</c>.</summary>
    public string? ConversionWebhook => _definition.ConversionWebhook;

    internal VersionSchema Schema { get; }

    internal KindRules Rules { get; }

    /// <summary>
    /// Prunes and reports unknown fields and type-checks the metadata, as <see cref="DocumentReader"/> does for
    /// built-in kinds.
    /// </summary>
    /// <param name="patch">The patch that produced the document, or null if the client sent the whole document.</param>
    /// <exception cref="ApiException">
    /// 400 for the wrong kind, or for unknown fields under strict validation.
    /// </exception>
    public void Clean(JsonObject document, JsonNode? patch, FieldValidation validation,
        ICollection<string> duplicates, ICollection<string> warnings)
    {
        DocumentReader.RequireKind(document, _kind);
        var sent = duplicates.Count > 0 ? document.DeepClone() : null;
        var cleaner = new DocumentCleaner(_kind, patch);
        cleaner.CleanMember(document, "metadata", Metadata);
        var pruning = new StructuralPruning();
        pruning.PruneResource(document, Schema.Structure);
        foreach (var (embedded, path) in pruning.Embedded)
        {
            // Key the metadata by its full path, which the cleaner uses in its messages.
            var holder = new JsonObject { [$"{path}.metadata"] = embedded["metadata"]!.DeepClone() };
            cleaner.CleanMember(holder, $"{path}.metadata", Metadata);
            embedded["metadata"] = holder.GetAt(0).Value!.DeepClone();
        }

        WholeNumbers.Normalize(document);
        DocumentReader.Report(
            [.. cleaner.Unknown, .. pruning.Unknown], _kind, validation, duplicates, warnings, cleaner, sent);
    }

    /// <summary>Returns one of this kind's versions, or null if the definition does not list it.</summary>
    public ResourceDescriptor? FindVersion(string apiVersion) =>
        _definition.Versions.FirstOrDefault(version => version.Kind.ApiVersion == apiVersion);

    /// <summary>Returns whether an object at this revision predates a schema change and so may lack defaults.</summary>
    public bool MayLackDefaults(long revision) => MayPredateSchema(revision) && Schema.Structure.HasDefaults;

    /// <summary>Returns whether an object at this revision may have been stored under an earlier schema.</summary>
    public bool MayPredateSchema(long revision) => _definition.HasChanged && revision < _definition.Revision;

    /// <summary>Removes fields that are not in the schema, as Kubernetes does when it reads an object.</summary>
    /// <returns>Whether any field was removed.</returns>
    public bool Prune(JsonObject document)
    {
        var pruning = new StructuralPruning();
        pruning.PruneResource(document, Schema.Structure);
        return pruning.HasPruned;
    }

    /// <summary>Applies the schema's defaults, stopping at the object size limit.</summary>
    public void FillIn(JsonObject document) => _ = StructuralDefaults.TryFill(document, Schema.Structure);

    /// <summary>
    /// Converts a document from any version of the kind to this one with the <c>None</c> strategy: sets
    /// <c>apiVersion</c> and prunes the fields that this version lacks.
    /// </summary>
    public JsonObject Convert(JsonObject document)
    {
        var converted = (JsonObject)document.DeepClone();
        converted["apiVersion"] = _kind.ApiVersion;
        Prune(converted);
        return converted;
    }
}
