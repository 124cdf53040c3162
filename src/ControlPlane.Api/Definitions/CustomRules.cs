using System.Collections.Immutable;
using System.Text.Json.Nodes;
using ControlPlane.Api.Documents;
using ControlPlane.Api.Errors;
using ControlPlane.Api.Rules;
using ControlPlane.Api.Schemas;
using ControlPlane.Api.Tables;

namespace ControlPlane.Api.Definitions;

/// <summary>The rules of a custom kind, derived from its schema and definition.</summary>
internal sealed class CustomRules : KindRules
{
    private static readonly string[] BlockingReasons =
    [
        "FieldValueNotSupported", "FieldValueRequired", "FieldValueTooLong", "FieldValueTooMany",
        "FieldValueTypeInvalid", "FieldValueForbidden",
    ];

    private readonly VersionSchema _schema;
    private readonly ImmutableArray<PrinterColumn> _columns;
    private readonly string? _deprecation;

    /// <param name="version">The version's entry in the definition.</param>
    public CustomRules(VersionSchema schema, JsonObject version, ImmutableArray<PrinterColumn> columns)
        : base(hasStatus: version.Object("subresources", "status") is not null, hasGeneration: true)
    {
        _schema = schema;
        _columns = columns;
        SelectableFields =
            [.. version.Items("selectableFields").Select(field => field.Text("jsonPath").TrimStart('.'))];
        if (version.Flag("deprecated") == true)
        {
            _deprecation = version.TextOrNull("deprecationWarning") ?? $"version {version.Text("name")} is deprecated";
        }
    }

    public override ImmutableArray<string> SelectableFields { get; }

    internal override ImmutableArray<string> MetadataFixedOnStatus => AllMetadata;

    public override void Default(JsonObject document)
    {
        if (StructuralDefaults.TryFill(document, _schema.Structure)) return;
        throw ApiErrors.TooLarge($"the defaults of the schema would add more than {StructuralDefaults.AddedBytesMax}"
            + $" bytes to \"{Excerpt.Of(document.Text("metadata", "name"), 253)}\"; use fewer elements, or smaller"
            + " defaults");
    }

    public override void PrepareForCreate(JsonObject document, in WriteContext context)
    {
        base.PrepareForCreate(document, context);
        if (HasStatus) document.Remove("status");
    }

    public override void PrepareForUpdate(
        JsonObject updated, JsonObject existing, string? subresource, in WriteContext context)
    {
        base.PrepareForUpdate(updated, existing, subresource, context);
        // Without a status subresource, a status change increments the generation like any other.
        if (HasStatus || JsonNode.DeepEquals(updated["status"], existing["status"])) return;
        updated.Metadata()["generation"] = (existing.Number("metadata", "generation") ?? 0) + 1;
    }

    internal override void CheckDefined(ObjectCheck check, JsonObject? existing)
    {
        var document = check.Value;
        var errors = check.Errors;
        new StructuralValidation(errors).Check(document, _schema.Structure, existing);
        if (_schema.Rules is not { } rules) return;
        // CEL rules rely on types and limits, so skip them until those are valid, as Kubernetes does.
        if (errors.All.Any(error => BlockingReasons.Contains(error.Reason)))
        {
            errors.Invalid("<nil>", "\"null\"", "some validation rules were not checked because the object was invalid;"
                + " correct the existing errors to complete validation");
        }
        else new RuleValidation(errors).Check(rules, document, existing);
    }

    public override void Warn(JsonObject document, ICollection<string> warnings)
    {
        if (_deprecation is not null) warnings.Add(_deprecation);
    }

    public override ImmutableArray<TableCell> Cells(JsonObject document, DateTimeOffset now) =>
        [Cell.Name(document), .. _columns.Select(column => column.CellOf(document, now))];
}
