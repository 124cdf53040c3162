using System.Globalization;
using System.Text.Json.Nodes;
using ControlPlane.Api.Documents;
using ControlPlane.Api.Kinds.PersistentVolumeClaims;
using ControlPlane.Api.Kinds.PersistentVolumes;

namespace ControlPlane.Api.Kinds.VolumeCopies;

/// <summary>
/// The claims that keep data for some days (ADR 200): <c>NAME.previous</c> what the last restore has replaced,
/// <c>NAME.previous-TIME</c> what an earlier one has, and <c>NAME.deleted-TIME</c> a deleted claim's last copy.
/// </summary>
internal static class PreviousClaim
{
    public const string Suffix = ".previous";

    public const int RetentionDays = 3;

    /// <summary>On <c>NAME.previous</c> if it has the result of a restore that was undone.</summary>
    public const string UndoneAnnotation = "controlplane.dev/undone";

    private const string EarlierInfix = ".previous-", DeletedInfix = ".deleted-", TimeFormat = "yyyyMMdd-HHmmss";

    /// <summary>As a restore's <c>backup</c>, this name selects that claim's data. So do the other two.</summary>
    public static string NameOf(string claim) => claim + Suffix;

    public static string EarlierNameOf(string claim, DateTimeOffset replacedAt) =>
        claim + EarlierInfix + Format(replacedAt);

    public static string DeletedNameOf(string claim, DateTimeOffset deletedAt) =>
        claim + DeletedInfix + Format(deletedAt);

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

    /// <summary>
    /// Whether <c>NAME.previous</c> has the data from before the first of several restores, which no backup may have.
    /// Without room for another copy, that stays, and the current data is dropped.
    /// </summary>
    /// <param name="all">The namespace's claims.</param>
    public static bool IsOldest(
        PersistentVolumeClaim previous, PersistentVolumeClaim claim, IEnumerable<PersistentVolumeClaim> all) =>
        previous.Metadata.Annotations?.ContainsKey(UndoneAnnotation) != true
        && !all.Any(one => IsOf(one, claim) && one.Metadata.Name != previous.Metadata.Name
            && one.Spec.VolumeName != previous.Spec.VolumeName && !one.Metadata.IsBeingDeleted);

    /// <summary>Returns a claim that is deleted with the given one, and that quotas count like it.</summary>
    public static JsonObject DocumentOf(PersistentVolumeClaim claim, string? volumeName)
    {
        var document = DocumentOf(NameOf(claim.Metadata.Name), claim, volumeName);
        document.Metadata()["ownerReferences"] = new JsonArray(new JsonObject
        {
            ["apiVersion"] = "v1",
            ["kind"] = "PersistentVolumeClaim",
            ["name"] = claim.Metadata.Name,
            ["uid"] = claim.Metadata.Uid,
        });
        return document;
    }

    /// <summary>Returns the claim that takes over the volume of <c>NAME.previous</c> at the next restore.</summary>
    public static JsonObject EarlierDocumentOf(PersistentVolumeClaim claim, PersistentVolumeClaim previous)
    {
        var document = DocumentOf(claim with { Spec = previous.Spec }, previous.Spec.VolumeName);
        document.Metadata()["name"] = EarlierNameOf(claim.Metadata.Name, previous.Metadata.CreationTimestamp);
        return document;
    }

    /// <param name="model">Gives its class, size and access modes.</param>
    public static JsonObject DocumentOf(string name, PersistentVolumeClaim model, string? volumeName)
    {
        var document = new JsonObject();
        document.Metadata()["name"] = name;
        document.Metadata().ObjectOrNew("annotations")["controlplane.dev/disposable"] = "true";
        var spec = document.ObjectOrNew("spec");
        spec["storageClassName"] = model.ClassName;
        spec["volumeName"] = volumeName;
        spec.SetTexts("accessModes", [.. model.Spec.AccessModes]);
        spec.ObjectOrNew("resources").ObjectOrNew("requests")["storage"] = model.Spec.Resources.Requests!["storage"];
        return document;
    }

    private static string Format(DateTimeOffset time) =>
        time.UtcDateTime.ToString(TimeFormat, CultureInfo.InvariantCulture);

    private static (string Claim, DateTimeOffset Time)? Split(string name, string infix)
    {
        var index = name.LastIndexOf(infix, StringComparison.Ordinal);
        if (index < 0) return null;
        var isValid = DateTimeOffset.TryParseExact(name[(index + infix.Length)..], TimeFormat,
            CultureInfo.InvariantCulture, DateTimeStyles.AssumeUniversal, out var time);
        return isValid ? (name[..index], time) : null;
    }
}
