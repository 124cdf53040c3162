using System.Text.Json.Nodes;
using ControlPlane.Api.Documents;
using ControlPlane.Api.Kinds.PersistentVolumeClaims;

namespace ControlPlane.Api.Kinds.VolumeCopies;

/// <summary>The claim that keeps the volume which a restore has replaced (ADR 200).</summary>
internal static class PreviousClaim
{
    public const string Suffix = ".previous";

    public const int RetentionDays = 3;

    /// <summary>As a restore's <c>backup</c>, this name selects that claim's data.</summary>
    public static string NameOf(string claim) => claim + Suffix;

    /// <summary>Returns false for a user's claim that only has the name.</summary>
    public static bool IsOf(PersistentVolumeClaim previous, PersistentVolumeClaim claim) =>
        previous.Metadata.Name == NameOf(claim.Metadata.Name)
        && previous.Metadata.OwnerReferences?.Any(owner => owner.Uid == claim.Metadata.Uid) == true;

    /// <summary>Returns a claim that is deleted with the given one, and that quotas count like it.</summary>
    public static JsonObject DocumentOf(PersistentVolumeClaim claim, string? volumeName)
    {
        var document = new JsonObject();
        document.Metadata()["name"] = NameOf(claim.Metadata.Name);
        document.Metadata().ObjectOrNew("annotations")["controlplane.dev/disposable"] = "true";
        document.Metadata()["ownerReferences"] = new JsonArray(new JsonObject
        {
            ["apiVersion"] = "v1",
            ["kind"] = "PersistentVolumeClaim",
            ["name"] = claim.Metadata.Name,
            ["uid"] = claim.Metadata.Uid,
        });
        var spec = document.ObjectOrNew("spec");
        spec["storageClassName"] = claim.ClassName;
        spec["volumeName"] = volumeName;
        spec.SetTexts("accessModes", [.. claim.Spec.AccessModes]);
        spec.ObjectOrNew("resources").ObjectOrNew("requests")["storage"] = claim.Spec.Resources.Requests!["storage"];
        return document;
    }
}
