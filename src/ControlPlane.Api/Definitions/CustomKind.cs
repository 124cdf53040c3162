using System.Collections.Immutable;
using System.Text.Json.Nodes;
using ControlPlane.Api.Errors;
using ControlPlane.Api.Resources;
using ControlPlane.Api.Rules;
using ControlPlane.Api.Schemas;
using ControlPlane.Api.Tables;

namespace ControlPlane.Api.Definitions;

/// <summary>One version of a kind that a CustomResourceDefinition describes: all that the server needs to serve it.
/// Immutable.</summary>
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
        Columns = [new("Name", "string", "name", 0), .. columns.Select(column => column.Head)];
        Scale = ScalePaths.Of(version);
        Rules = new CustomRules(schema, version, columns);
    }

    /// <summary>The custom kind of a descriptor; null for a kind of the program.</summary>
    public static CustomKind? Of(ResourceDescriptor resource) => resource.Custom as CustomKind;

    public ResourceDescriptor StoredAs => _definition.Stored;

    /// <summary>Another text whenever the definition says something else.</summary>
    public string Fingerprint => _definition.Fingerprint;

    /// <summary>The columns of <c>kubectl get</c>; the first is the name.</summary>
    public ImmutableArray<TableColumn> Columns { get; }

    /// <summary>The fields behind <c>/scale</c>. Null: the kind has no such subresource.</summary>
    public ScalePaths? Scale { get; }

    internal VersionSchema Schema { get; }

    internal KindRules Rules { get; }

    /// <summary>Prunes unknown fields and reports them, and checks the types of the metadata, as
    /// <see cref="DocumentReader"/> does for the kinds of the program.</summary>
    /// <param name="patch">The patch that made the document. Null: it was sent whole.</param>
    /// <exception cref="ApiException">400 for another kind, and for unknown fields when they are refused.</exception>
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
            // Under its full path, which the cleaner puts into its messages.
            var holder = new JsonObject { [$"{path}.metadata"] = embedded["metadata"]!.DeepClone() };
            cleaner.CleanMember(holder, $"{path}.metadata", Metadata);
            embedded["metadata"] = holder.GetAt(0).Value!.DeepClone();
        }

        WholeNumbers.Normalize(document);
        DocumentReader.Report(
            [.. cleaner.Unknown, .. pruning.Unknown], _kind, validation, duplicates, warnings, cleaner, sent);
    }

    /// <summary>Whether an object may lack fields that have a default now: it was stored before the definition
    /// changed.</summary>
    public bool MayLackDefaults(long revision) => MayPredateSchema(revision) && Schema.Structure.HasDefaults;

    /// <summary>Whether an object of this revision may have been stored under another schema.</summary>
    public bool MayPredateSchema(long revision) => _definition.HasChanged && revision < _definition.Revision;

    /// <summary>Removes the fields that the schema does not know, as Kubernetes does when it reads an object.</summary>
    /// <returns>Whether there were any.</returns>
    public bool Prune(JsonObject document)
    {
        var pruning = new StructuralPruning();
        pruning.PruneResource(document, Schema.Structure);
        return pruning.HasPruned;
    }

    /// <summary>Fills in the fields that a document lacks, up to the size limit of an object.</summary>
    public void FillIn(JsonObject document) => _ = StructuralDefaults.TryFill(document, Schema.Structure);

    /// <summary>A document of any version of the kind as one of this version: by the strategy "None", only apiVersion
    /// changes, and fields that this version does not know are left out.</summary>
    public JsonObject Convert(JsonObject document)
    {
        var converted = (JsonObject)document.DeepClone();
        converted["apiVersion"] = _kind.ApiVersion;
        Prune(converted);
        return converted;
    }
}
