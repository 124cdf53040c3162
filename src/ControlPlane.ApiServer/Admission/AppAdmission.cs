using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.Apps;
using ControlPlane.Api.Schemas;
using ControlPlane.ApiServer.Authentication;
using ControlPlane.ApiServer.Authorization;

namespace ControlPlane.ApiServer.Admission;

/// <summary>Requires of an App's writer what its controller does for them (ADR 137).</summary>
/// <param name="problemOf">Returns why the settings of a spec are invalid, or null.</param>
internal sealed class AppAdmission(IAuthorizer authorizer, Func<JsonObject, string?> problemOf) : AdmissionPlugin
{
    public override bool Handles(in AdmissionTarget target) => target.Resource == App.Resource;

    public override void Mutate(AdmissionRequest request)
    {
        if (!request.Target.WritesObject) return;
        var isChanged = ChangesSpec(request) || NewRequestOf(request) is not null;
        var user = isChanged ? request.Caller.Name : request.OldObject.Annotation(AppAnnotations.ChangedBy);
        request.Object!.Annotate(AppAnnotations.ChangedBy, user);
    }

    public override void Validate(AdmissionRequest request)
    {
        if (ReferenceEquals(request.Caller, Caller.Server)) return;

        // Not even an administrator, because the status decides which records are run.
        if (request.Subresource is not null || SetsAdopting(request))
        {
            throw ApiErrors.Forbidden(request.Resource, request.Name,
                "its status directs the controller, so only the server writes it; set spec.request instead");
        }

        var rights = RightsFor(request).SelectMany(right => right.RequestsIn(request.Namespace));
        authorizer.RequireAll(request.Caller, rights.Distinct());
        if (request.Object.Object("spec") is not { } spec) return;
        if (ChangesSpec(request) && problemOf(spec) is { } problem)
        {
            var check = ObjectCheck.Of(request.Object!);
            check.ChildOrEmpty("spec").InvalidAs("settings", "{…}", problem);
            check.ThrowIfInvalid(request.Resource.Kind, request.Name);
        }

        if (NewRequestOf(request) is not { } wanted) return;
        if (wanted.Text("token") == request.OldObject.Text("status", "requestToken")) return;
        request.Warnings.Add("spec.request: has no effect: its token is not the current status.requestToken");
    }

    private static bool SetsAdopting(AdmissionRequest request) => request.Object is not null
        && request.Object.Annotation(AppAnnotations.Adopting) != request.OldObject.Annotation(AppAnnotations.Adopting);

    private static bool ChangesSpec(AdmissionRequest request)
    {
        var spec = request.Object.Object("spec") ?? [];
        var old = request.OldObject.Object("spec") ?? [];
        var names = spec.Concat(old).Select(field => field.Key).Where(name => name != "request");
        return names.Any(name => !JsonNode.DeepEquals(spec[name], old[name]));
    }

    private static JsonObject? NewRequestOf(AdmissionRequest request) =>
        request.Object.Object("spec", "request") is { } wanted
        && !JsonNode.DeepEquals(wanted, request.OldObject.At("spec", "request")) ? wanted : null;

    private static IEnumerable<DelegatedRight> RightsFor(AdmissionRequest request)
    {
        // A request may act on any retained release, or on the one that is being made.
        var status = request.OldObject.Object("status");
        var parts = status.Items("releases").SelectMany(release => release.Texts("parts"))
            .Concat(AppParts.In(request.OldObject.Object("spec", "settings")))
            .Concat(AppParts.In(status.Object("operation", "spec", "settings"))).ToHashSet();
        var ofDeletion = Release([.. parts]).Concat(DelegatedRights.Migration);
        if (request.Object is null) return ofDeletion;

        // Only a spec changes a database, and none deletes one.
        parts.Remove(AppParts.Databases);
        return RightsToChange(request, parts).Concat(ChangesDeletion(request) ? ofDeletion : []);
    }

    // The garbage collector deletes an object whose owner does not exist.
    private static bool ChangesDeletion(AdmissionRequest request) => request.OldObject is { } old
        && ((string[])["ownerReferences", "finalizers"]).Any(
            field => !JsonNode.DeepEquals(request.Object.At("metadata", field), old.At("metadata", field)));

    private static IEnumerable<DelegatedRight> RightsToChange(AdmissionRequest request, HashSet<string> parts)
    {
        var action = NewRequestOf(request).TextOrNull("action");
        if (action == AppAction.Deploy || ChangesSpec(request))
        {
            var spec = request.Object.Object("spec");
            var migration = spec.At("processes", "release") is null ? [] : DelegatedRights.Migration;
            return Release(parts.Union(AppParts.In(spec.Object("settings")))).Concat(migration);
        }

        return action switch
        {
            null or AppAction.Report => [],
            AppAction.Restart => DelegatedRights.Restart,
            _ => Release(parts),
        };
    }

    private static IEnumerable<DelegatedRight> Release(IEnumerable<string> parts) =>
        DelegatedRights.Release.Concat(parts.SelectMany(DelegatedRights.OfAppPart));
}
