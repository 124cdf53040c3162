using System.Text.Json.Nodes;
using ControlPlane.Api.Documents;
using ControlPlane.Api.Kinds.StorageClasses;
using ControlPlane.Api.Quantities;
using ControlPlane.Api.Rules;
using ControlPlane.Api.Schemas;

namespace ControlPlane.Api.Kinds.PersistentVolumes;

/// <summary>Validation and table cells shared by volumes and claims.</summary>
internal static class VolumeChecks
{
    private const string OnePod = "ReadWriteOncePod";

    public static readonly TypeRule[] All =
    [
        new("core.v1.PersistentVolumeClaimSpec", ClaimSpec),
        new("core.v1.VolumeNodeAffinity", affinity => affinity.Require("required")),
    ];

    /// <summary>Checks the fields that the specs of volumes and claims share.</summary>
    public static void Common(ObjectCheck spec)
    {
        var modes = spec.Value.Texts("accessModes");
        if (modes.Count == 0) spec.Required("accessModes", "at least 1 access mode is required");
        foreach (var mode in modes.Where(mode => Abbreviation(mode).Length == 0))
        {
            spec.NotSupported("accessModes", mode, "ReadOnlyMany", "ReadWriteMany", "ReadWriteOnce", OnePod);
        }

        if (modes.Count > 1 && modes.Contains(OnePod))
        {
            spec.Forbidden("accessModes", $"may not use {OnePod} with other access modes");
        }

        foreach (var field in (ReadOnlySpan<string>)["storageClassName", "volumeAttributesClassName"])
        {
            if (spec.Text(field).Length > 0) spec.Syntax(field, ObjectNames.Dns1123SubdomainProblem);
        }
    }

    /// <summary>Checks a map of quantities that must contain <c>storage</c>.</summary>
    /// <param name="field">The field under which errors are reported.</param>
    public static void Size(ObjectCheck spec, string field, JsonNode? amounts)
    {
        if (amounts.At("storage") is not { } size) spec.Required((field, "storage"));
        else if (Quantity.TryParse(size.ToString(), out var amount) && !(amount > Quantity.Zero))
        {
            spec.Invalid((field, "storage"), size, "must be greater than zero");
        }
    }

    public static void AddFinalizer(JsonObject document, string finalizer)
    {
        var finalizers = document.Metadata().Texts("finalizers");
        if (finalizers.Contains(finalizer)) return;
        document.Metadata().SetTexts("finalizers", [.. finalizers, finalizer]);
    }

    /// <summary>Returns the class of a claim or a volume, or null if it names none.</summary>
    public static string? ClassOf(JsonObject document) =>
        document.TextOrNull("metadata", "annotations", StorageClass.LegacyAnnotation)
            ?? document.TextOrNull("spec", "storageClassName");

    /// <summary>Returns the VolumeAttributesClass cell.</summary>
    public static string AttributesClass(JsonObject document) =>
        document.Text("spec", "volumeAttributesClassName") is [_, ..] name ? name : "<unset>";

    /// <summary>Returns the Status cell.</summary>
    public static string Phase(JsonObject document) =>
        document.Text("metadata", "deletionTimestamp").Length > 0 ? "Terminating" : document.Text("status", "phase");

    /// <summary>Returns the Access Modes cell, such as <c>RWO,ROX</c>.</summary>
    public static string AbbreviateModes(IEnumerable<string> modes) =>
        string.Join(',', modes.Select(Abbreviation).Distinct());

    private static void ClaimSpec(ObjectCheck spec)
    {
        Common(spec);
        Size(spec, "resources", spec.Value.At("resources", "requests"));
        foreach (var field in (ReadOnlySpan<string>)["dataSource", "dataSourceRef"])
        {
            if (spec.Child(field) is not { } source || source.Text("apiGroup").Length > 0) continue;
            if (source.Text("kind") == "PersistentVolumeClaim") continue;
            source.Invalid(
                "", source.Text("kind"), "must be 'PersistentVolumeClaim' when referencing the default apiGroup");
        }

        if (spec.CountOf("dataSource", "dataSourceRef") == 2
            && !JsonNode.DeepEquals(spec.Value["dataSource"], spec.Value["dataSourceRef"]))
        {
            spec.Invalid("dataSource", "must match dataSourceRef");
        }
    }

    private static string Abbreviation(string mode) => mode switch
    {
        "ReadWriteOnce" => "RWO",
        "ReadOnlyMany" => "ROX",
        "ReadWriteMany" => "RWX",
        OnePod => "RWOP",
        _ => "",
    };
}
