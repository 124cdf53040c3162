using System.Collections.Immutable;
using System.Text.Json.Nodes;
using ControlPlane.Api.Documents;
using ControlPlane.Api.Errors;
using ControlPlane.Api.Resources;
using ControlPlane.Api.Rules;
using ControlPlane.Api.Schemas;
using ControlPlane.Api.Tables;

namespace ControlPlane.Api.Kinds.PriorityClasses;

internal sealed class PriorityClassRules() : KindRules(hasGeneration: true)
{
    private const long UserValueMax = 1_000_000_000;

    private static readonly byte[] DefaultMark = "\"globalDefault\":true"u8.ToArray();

    private static readonly ImmutableDictionary<string, long> SystemClasses = new Dictionary<string, long>
    {
        ["system-cluster-critical"] = 2_000_000_000,
        ["system-node-critical"] = 2_000_001_000,
    }.ToImmutableDictionary();

    public override void Default(JsonObject document) =>
        document.DefaultText("preemptionPolicy", "PreemptLowerPriority");

    /// <summary>Returns the default class, or null. If there are several, the lowest wins, as in Kubernetes.</summary>
    public static JsonObject? FindDefault(Surroundings others) => others.Having(PriorityClass.Resource, DefaultMark)
        .Where(one => one.Flag("globalDefault") == true)
        .MinBy(one => one.Number("value"));

    // Allow at most one default class.
    public override void Admit(JsonObject document, bool isNew, Surroundings others)
    {
        if (document.Flag("globalDefault") != true || FindDefault(others) is not { } other) return;
        var name = document.Text("metadata", "name");
        var otherName = other.Text("metadata", "name");
        if (name == otherName) return;
        throw ApiErrors.Forbidden(
            PriorityClass.Resource, name,
            $"PriorityClass {otherName} is already marked as default. Only one default can exist");
    }

    public override void AdmitDeletion(ResourceKey key)
    {
        if (!key.Name.StartsWith("system-", StringComparison.Ordinal)) return;
        throw ApiErrors.Forbidden(key.Resource, key.Name, "this is a system priority class and cannot be deleted");
    }

    internal override void Check(ObjectCheck document)
    {
        var name = document.Text("metadata", "name");
        var value = document.Number("value") ?? 0;
        if (name.StartsWith("system-", StringComparison.Ordinal))
        {
            if (!SystemClasses.TryGetValue(name, out var expected) || expected != value)
            {
                document.ChildOrEmpty("metadata").Forbidden("name",
                    "priority class names with 'system-' prefix are reserved for system use only");
            }
        }
        else if (value > UserValueMax)
        {
            document.Forbidden("value", $"maximum allowed value of a user defined priority is {UserValueMax}");
        }

        document.OneOf("preemptionPolicy", "PreemptLowerPriority", "Never");
    }

    internal override void CheckUpdate(ObjectCheck updated, JsonObject existing, string? subresource)
    {
        foreach (var field in (ReadOnlySpan<string>)["value", "preemptionPolicy"])
        {
            if (!JsonNode.DeepEquals(updated.Value[field], existing[field]))
            {
                updated.Forbidden(field, "may not be changed in an update.");
            }
        }
    }

    public override ImmutableArray<TableCell> Cells(JsonObject document, DateTimeOffset now) =>
    [
        Cell.Name(document),
        document.Number("value") ?? 0,
        document.Flag("globalDefault") ?? false,
        Cell.Age(document, now),
        document.Text("preemptionPolicy"),
    ];
}
