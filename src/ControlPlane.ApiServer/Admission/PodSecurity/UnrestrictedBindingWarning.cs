using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.ApiServer.Authentication;
using ControlPlane.ApiServer.Authorization;
using ControlPlane.ApiServer.Storage;

namespace ControlPlane.ApiServer.Admission.PodSecurity;

/// <summary>
/// Warns about a RoleBinding that lets people create pods in a namespace without a Pod Security level. An explicit
/// <c>privileged</c> counts as a level.
/// </summary>
internal sealed class UnrestrictedBindingWarning(ClusterAuthorizer authorizer) : AdmissionPlugin
{
    private const string Label = SecurityPolicy.LabelPrefix + "enforce";

    public override bool Handles(in AdmissionTarget target) =>
        target.WritesObject && target.Resource is { Plural: "rolebindings", Group: RbacResources.Group };

    public override void Validate(AdmissionRequest request)
    {
        if (request.NamespaceRecord is not { } record) return;
        var added = PeopleIn(request.Object).Except(PeopleIn(request.OldObject));
        if (added.FirstOrDefault() is not { } subject) return;
        if (StoredObjects.ToDocument(record).Text("metadata", "labels", Label) != "") return;
        var role = request.Object.At("roleRef");
        var rules = authorizer.Policy.FindRole(role.Text("kind"), request.Namespace, role.Text("name"));
        if (rules?.Allow(AccessRequest.For("create", Pod.Resource, request.Namespace)) != true) return;
        request.Warnings.Add($"subjects: {Excerpt.Of(subject, 60)} can become root on the nodes through a privileged "
            + $"pod; to prevent that, run: kubectl label namespace {request.Namespace} {Label}=baseline");
    }

    // Charts bind ServiceAccounts and system identities, whose pods an administrator has chosen.
    private static IEnumerable<string> PeopleIn(JsonObject? binding) =>
        from subject in binding.Items("subjects")
        let name = subject.Text("name")
        where subject.Text("kind") is "User" or "Group"
        where name == Caller.Authenticated || !name.StartsWith("system:", StringComparison.Ordinal)
        select name;
}
