using System.Text.Json.Nodes;
using ControlPlane.Api.Documents;

namespace ControlPlane.Api.Definitions;

/// <summary>Applies a structural schema's defaults to a custom object.</summary>
internal static class StructuralDefaults
{
    /// <summary>
    /// The size limit of a stored object. A default inside a list is added once per element, so a small object could
    /// otherwise grow to gigabytes before it is rejected.
    /// </summary>
    public const int AddedBytesMax = 1536 * 1024;

    /// <summary>Applies the defaults. Idempotent. A null in a non-nullable field counts as absent.</summary>
    /// <returns>False if it stopped at <see cref="AddedBytesMax"/>, with only some defaults applied.</returns>
    public static bool TryFill(JsonNode? node, StructuralSchema schema) => Fill(node, schema, new(AddedBytesMax));

    private static bool Fill(JsonNode? node, StructuralSchema schema, Budget bytes)
    {
        if (node is JsonArray items && schema.Items is { } element)
        {
            for (var i = 0; i < items.Count; i++)
            {
                if (items[i] is null && element is { IsNullable: false, Default: { } value })
                {
                    if (!bytes.Spend(element.DefaultSize)) return false;
                    items[i] = value.DeepClone();
                }

                if (!Fill(items[i], element, bytes)) return false;
            }
        }

        if (node is not JsonObject members) return true;
        members.RemoveAll((name, value) =>
            value is null && FieldOf(schema, name) is { IsNullable: false, Default: null });
        foreach (var name in schema.Defaulted)
        {
            if (members.ContainsKey(name)) continue;
            if (!bytes.Spend(name.Length + "\"\":,".Length + schema.Fields[name].DefaultSize)) return false;
            members[name] = schema.Fields[name].Default!.DeepClone();
        }

        for (var i = 0; i < members.Count; i++)
        {
            var (name, member) = members.GetAt(i);
            if (FieldOf(schema, name) is not { } field) continue;
            if (member is null && field is { IsNullable: false, Default: { } value })
            {
                if (!bytes.Spend(field.DefaultSize)) return false;
                members[name] = member = value.DeepClone();
            }

            if (!Fill(member, field, bytes)) return false;
        }

        return true;
    }

    private static StructuralSchema? FieldOf(StructuralSchema schema, string name) =>
        schema.Fields.GetValueOrDefault(name) ?? schema.AdditionalProperties;
}
