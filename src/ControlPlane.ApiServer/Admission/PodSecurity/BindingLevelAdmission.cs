using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.ApiServer.Authorization;
using ControlPlane.ApiServer.Storage;

namespace ControlPlane.ApiServer.Admission.PodSecurity;

/// <summary>
/// Gives a namespace the Pod Security level <c>baseline</c>, in the transaction of the RoleBinding or Role that lets
/// people run pods there (ADR 268). A namespace that has a level keeps it, also <c>privileged</c>.
/// </summary>
internal sealed class BindingLevelAdmission(ClusterAuthorizer authorizer, StoredValueValidator values) : AdmissionPlugin
{
    private static readonly SecurityPolicy Baseline = new(SecurityLevel.Baseline, SecurityPolicy.Latest);
    private static readonly ResourceDescriptor Bindings = RbacResources.OfKind("RoleBinding");

    public override bool Handles(in AdmissionTarget target) =>
        target.WritesObject && target.Resource is { Plural: "rolebindings" or "roles", Group: RbacResources.Group };

    public override void Validate(AdmissionRequest request)
    {
        if (FindPerson(request) is not { } person) return;
        var name = request.Namespace;
        if (FindViolations(request).FirstOrDefault() is { } violation)
        {
            throw ApiErrors.Forbidden(request.Resource, request.Name, $"{Excerpt.Of(person, 60)} could become root on "
                + $"the nodes, because namespace {name} has no Pod Security level, and {violation}. Remove that, or "
                + $"choose a level first: kubectl label namespace {name} {PodGrants.Label}=baseline (or privileged)");
        }

        request.Warnings.Add($"namespace {name} gets {PodGrants.Label}=baseline, so that its pods cannot be "
            + "privileged, mount host paths or run as host processes");
    }

    public override void Commit(AdmissionRequest request)
    {
        if (request.IsRemoval || FindPerson(request) is null) return;
        var document = StoredObjects.ToDocument(request.NamespaceRecord!);
        document.Metadata().ObjectOrNew("labels")[PodGrants.Label] = "baseline";
        request.Include(new Replacement(request.NamespaceRecord!, StoredForm.Encode(document)));
    }

    // Returns someone whom the write lets run pods in a namespace without a level.
    private string? FindPerson(AdmissionRequest request)
    {
        if (request.NamespaceRecord is not { } record) return null;
        if (StoredObjects.ToDocument(record).Text("metadata", "labels", PodGrants.Label) != "") return null;
        if (request.Object.Object("roleRef") is not { } role) return FindPersonOfRole(request);
        var rules = authorizer.Policy.FindRole(role.Text("kind"), request.Namespace, role.Text("name"));
        if (rules is null || !PodGrants.RunsPods(rules.Value, request.Namespace)) return null;
        return PodGrants.PeopleIn(request.Object).Except(PodGrants.PeopleIn(request.OldObject)).FirstOrDefault();
    }

    // A binding may precede its Role, or the rule that it gains.
    private string? FindPersonOfRole(AdmissionRequest request)
    {
        if (!PodGrants.RunsPods(PolicyRules.Of(request.Object!), request.Namespace)) return null;
        if (request.OldObject is { } old && PodGrants.RunsPods(PolicyRules.Of(old), request.Namespace)) return null;
        return DocumentsOf(request, Bindings)
            .Where(one => one.Text("roleRef", "kind") == "Role" && one.Text("roleRef", "name") == request.Name)
            .SelectMany(PodGrants.PeopleIn).FirstOrDefault();
    }

    // A Deployment's earlier ReplicaSets start no pods unless it is rolled back.
    private IEnumerable<string> FindViolations(AdmissionRequest request) =>
        from kind in PodGrants.Workloads
        from item in DocumentsOf(request, kind)
        where item.Text("status", "phase") is not (PodPhase.Succeeded or PodPhase.Failed)
        where item.TextOrNull("status", "completionTime") is null
        where kind.Plural != "replicasets" || item.Count("metadata", "ownerReferences") == 0
        from pod in PodsOf(item, kind)
        from violation in PodSecurityChecks.Evaluate(pod, Baseline)
        select $"{kind.Kind.Kind} {item.Text("metadata", "name")} would violate baseline: {violation}";

    private static IEnumerable<JsonObject> PodsOf(JsonObject item, ResourceDescriptor kind) =>
        kind == Pod.Resource ? [item] : WorkloadTemplates.Of(item, kind).Select(template => template.Pod);

    private IEnumerable<JsonObject> DocumentsOf(AdmissionRequest request, ResourceDescriptor kind)
    {
        var start = ObjectKeys.Prefix(kind, request.Namespace);
        return request.View.Range(start, ObjectKeys.EndOf(start)).Select(record => values.Check(kind, record))
            .OfType<Store.Record>().Select(StoredObjects.ToDocument);
    }
}
