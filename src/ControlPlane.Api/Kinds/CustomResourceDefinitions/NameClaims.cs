using System.Text.Json.Nodes;
using ControlPlane.Api.Documents;

namespace ControlPlane.Api.Kinds.CustomResourceDefinitions;

/// <summary>
/// Resolves name conflicts between the definitions of a group. The definition that claimed a name first keeps it.
/// </summary>
public static class NameClaims
{
    private static readonly string[] Single = ["plural", "singular", "kind", "listKind"];

    /// <summary>Updates a definition's accepted names, conditions and stored versions.</summary>
    /// <param name="others">The other definitions in the group.</param>
    public static void UpdateStatus(JsonObject definition, IEnumerable<JsonObject> others, DateTimeOffset now)
    {
        var taken = others.SelectMany(other => NamesOf(other.Object("status", "acceptedNames"))).ToHashSet();
        var wanted = definition.Object("spec", "names") ?? [];
        var status = definition.ObjectOrNew("status");
        var accepted = status.Object("acceptedNames") ?? [];
        var conflicts = new List<string>();
        foreach (var field in Single)
        {
            if (taken.Contains(wanted.Text(field))) conflicts.Add(wanted.Text(field));
            else accepted.Restore(field, wanted);
        }

        var clashes = wanted.Texts("shortNames").Where(taken.Contains).ToList();
        conflicts.AddRange(clashes);
        if (clashes.Count == 0) accepted.Restore("shortNames", wanted);
        accepted.Restore("categories", wanted);
        status["acceptedNames"] = accepted.DeepClone();

        var isAccepted = conflicts.Count == 0;
        var inUse = string.Join(", ", conflicts.Distinct().Select(name => $"\"{name}\" is already in use"));
        DefinitionConditions.Set(definition, "NamesAccepted", isAccepted, isAccepted ? "NoConflicts" : "NamesConflict",
            isAccepted ? "no conflicts found" : inUse, now);
        // An established kind stays established even if names that are added later conflict.
        if (isAccepted)
        {
            DefinitionConditions.Set(definition, "Established", true, "InitialNamesAccepted",
                "the initial names have been accepted", now);
        }
        else if (!DefinitionConditions.IsTrue(definition, "Established"))
        {
            DefinitionConditions.Set(
                definition, "Established", false, "NotAccepted", "not all names are accepted", now);
        }

        var storage = definition.Items("spec", "versions").FirstOrDefault(version => version.Flag("storage") == true);
        status.SetTexts("storedVersions", [.. status.Texts("storedVersions").Append(storage.Text("name")).Distinct()]);
    }

    private static IEnumerable<string> NamesOf(JsonObject? names) =>
        Single.Select(field => names.Text(field)).Concat(names.Texts("shortNames")).Where(name => name.Length > 0);
}
