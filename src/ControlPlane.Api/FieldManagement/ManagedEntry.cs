using System.Text.Json.Nodes;
using ControlPlane.Api.Documents;

namespace ControlPlane.Api.FieldManagement;

/// <summary>An entry of <c>metadata.managedFields</c>.</summary>
/// <param name="Subresource">"" for the main resource.</param>
/// <param name="Time">When the manager last changed the object, in canonical form, or "".</param>
internal sealed record ManagedEntry(
    string Manager, bool IsApply, string ApiVersion, string Subresource, string Time, FieldSet Fields)
{
    public const string ListName = "managedFields";

    /// <summary>What distinguishes entries. An applier has one entry for all API versions.</summary>
    public (string Manager, bool IsApply, string ApiVersion, string Subresource) Identity =>
        (Manager, IsApply, IsApply ? "" : ApiVersion, Subresource);

    /// <summary>Reads the entries of a stored object. They refer to the document, which must not change.</summary>
    public static List<ManagedEntry> Read(JsonObject? document) =>
        Decode(document.At("metadata", ListName) as JsonArray, FieldSet.FromJson) ?? [];

    /// <summary>Reads the entries that a client sent. Returns null if one is malformed.</summary>
    public static List<ManagedEntry>? ReadSent(JsonArray list)
    {
        var entries = Decode(list, fields => fields is { Count: > 0 } ? Normalize(fields) : FieldSet.Empty);
        if (entries?.TrueForAll(entry => FieldManager.IsValidName(entry.Manager)) != true) return null;
        // The last of several entries with the same identity wins.
        entries.Reverse();
        return [.. entries.DistinctBy(entry => entry.Identity)];
    }

    /// <summary>Replaces a document's entries with those that own a field, in Kubernetes' order.</summary>
    public static void Write(JsonObject document, List<ManagedEntry> entries)
    {
        entries.RemoveAll(entry => entry.Fields.IsEmpty);
        entries.Sort(Compare);
        if (entries.Count == 0)
        {
            document.Metadata().Remove(ListName);
            return;
        }

        var list = new JsonArray();
        foreach (var entry in entries) list.Add((JsonNode)entry.ToJson());
        document.Metadata()[ListName] = list;
    }

    /// <summary>Orders applies before updates, and then the oldest first.</summary>
    public static int Compare(ManagedEntry a, ManagedEntry b)
    {
        if (a.IsApply != b.IsApply) return a.IsApply ? -1 : 1;
        if (a.Time != b.Time) return string.CompareOrdinal(a.Time, b.Time);
        if (a.Manager != b.Manager) return string.CompareOrdinal(a.Manager, b.Manager);
        if (a.ApiVersion != b.ApiVersion) return string.CompareOrdinal(a.ApiVersion, b.ApiVersion);
        return string.CompareOrdinal(a.Subresource, b.Subresource);
    }

    public ManagedEntry With(FieldSet fields) => ReferenceEquals(fields, Fields) ? this : this with { Fields = fields };

    /// <summary>Names the manager as Kubernetes does in conflicts.</summary>
    public string Describe() => Documents.Fields.Show(Manager)
        + (Subresource.Length > 0 ? $" with subresource \"{Subresource}\"" : "")
        + (IsApply ? "" : $" using {ApiVersion}");

    private static List<ManagedEntry>? Decode(JsonArray? list, Func<JsonObject?, FieldSet?> parse)
    {
        var entries = new List<ManagedEntry>();
        for (var i = 0; i < list?.Count; i++)
        {
            var item = list[i];
            var operation = item.Text("operation");
            var version = item.Text("apiVersion");
            if (operation is not ("Apply" or "Update") || version.Length == 0 || item.Text("fieldsType") != "FieldsV1"
                || parse(item.Object("fieldsV1")) is not { } fields)
            {
                return null;
            }

            entries.Add(new(
                item.Text("manager"), operation == "Apply", version, item.Text("subresource"), item.Text("time"),
                fields));
        }

        return entries;
    }

    private static FieldSet? Normalize(JsonObject fields)
    {
        var children = new Dictionary<string, FieldSet>(fields.Count, StringComparer.Ordinal);
        foreach (var (element, value) in fields)
        {
            if (element == ".") continue;
            if (PathElements.Normalize(element) is not { } key || value is not JsonObject inner
                || Normalize(inner) is not { } set)
            {
                return null;
            }

            children[key] = set;
        }

        return FieldSet.Of(
            fields.Count == 0 || fields.ContainsKey("."),
            [.. children.Select(child => new FieldSet.Child(child.Key, child.Value))]);
    }

    private JsonObject ToJson()
    {
        var json = new JsonObject();
        if (Manager.Length > 0) json["manager"] = Manager;
        json["operation"] = IsApply ? "Apply" : "Update";
        json["apiVersion"] = ApiVersion;
        if (Time.Length > 0) json["time"] = Time;
        json["fieldsType"] = "FieldsV1";
        json["fieldsV1"] = Fields.ToJson();
        if (Subresource.Length > 0) json["subresource"] = Subresource;
        return json;
    }
}
