using System.Globalization;
using System.Text.Json.Nodes;
using ControlPlane.Api.Documents;
using ControlPlane.Api.Kinds.PersistentVolumeClaims;
using ControlPlane.Api.Kinds.PersistentVolumes;

namespace ControlPlane.Api.Kinds.VolumeCopies;

/// <summary>
/// The claim <c>NAME.previous</c>, which has what the last restore has replaced (ADR 200). Release 0.7 has also left
/// <c>NAME.previous-TIME</c> and <c>NAME.deleted-TIME</c>, which expire in the same way.
/// </summary>
internal static class PreviousClaim
{
    public const string Suffix = ".previous";

    public const int RetentionDays = 3;

    private const string EarlierInfix = ".previous-", DeletedInfix = ".deleted-", TimeFormat = "yyyyMMdd-HHmmss";

    /// <summary>As a restore's <c>backup</c>, this name selects that claim's data. So do the other two.</summary>
    public static string NameOf(string claim) => claim + Suffix;

    /// <summary>Returns the claim from which one of the three names derives, or null for any other name.</summary>
    public static string? OriginalOf(string name) => name.EndsWith(Suffix, StringComparison.Ordinal)
        ? name[..^Suffix.Length] : (Split(name, EarlierInfix) ?? Split(name, DeletedInfix))?.Claim;

    public static DateTimeOffset KeptSince(PersistentVolumeClaim kept) =>
        (Split(kept.Metadata.Name, EarlierInfix) ?? Split(kept.Metadata.Name, DeletedInfix))?.Time
        ?? kept.Metadata.CreationTimestamp;

    /// <summary>Whether it keeps what a restore has replaced. False for a user's claim with such a name.</summary>
    public static bool IsOf(PersistentVolumeClaim previous, PersistentVolumeClaim claim) =>
        OriginalOf(previous.Metadata.Name) == claim.Metadata.Name
        && previous.Metadata.OwnerReferences?.Any(owner => owner.Uid == claim.Metadata.Uid) == true;

    /// <summary>Whether it keeps a deleted claim's data. False for a user's claim with such a name.</summary>
    public static bool IsOfDeleted(PersistentVolumeClaim kept) => Split(kept.Metadata.Name, DeletedInfix) is not null
        && kept.Metadata.Annotations?.ContainsKey(LocalVolumeAnnotations.LastCopy) == true;

    /// <summary>Returns a claim that is deleted with the given one, and that quotas count like it.</summary>
    public static JsonObject DocumentOf(PersistentVolumeClaim claim, string? volumeName)
    {
        var document = new JsonObject();
        document.Metadata()["name"] = NameOf(claim.Metadata.Name);
        document.Metadata()["ownerReferences"] = new JsonArray(new JsonObject
        {
            ["apiVersion"] = "v1",
            ["kind"] = "PersistentVolumeClaim",
            ["name"] = claim.Metadata.Name,
            ["uid"] = claim.Metadata.Uid,
        });
        document.Metadata().ObjectOrNew("annotations")[LocalVolumeAnnotations.Disposable] = "true";
        var spec = document.ObjectOrNew("spec");
        spec["storageClassName"] = claim.ClassName;
        spec["volumeName"] = volumeName;
        spec.SetTexts("accessModes", [.. claim.Spec.AccessModes]);
        spec.ObjectOrNew("resources").ObjectOrNew("requests")["storage"] = claim.Spec.Resources.Requests!["storage"];
        return document;
    }

    private static (string Claim, DateTimeOffset Time)? Split(string name, string infix)
    {
        var index = name.LastIndexOf(infix, StringComparison.Ordinal);
        if (index < 0) return null;
        var isValid = DateTimeOffset.TryParseExact(name[(index + infix.Length)..], TimeFormat,
            CultureInfo.InvariantCulture, DateTimeStyles.AssumeUniversal, out var time);
        return isValid ? (name[..index], time) : null;
    }
}
