using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.Namespaces;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.ApiServer.Authorization;
using ControlPlane.ApiServer.Storage;

namespace ControlPlane.ApiServer.Admission.PodSecurity;

/// <summary>
/// Gives a namespace the Pod Security level <c>baseline</c>, in the transaction of the RoleBinding or role that lets
/// people run pods there (ADR 268). A namespace that has a level keeps it, also <c>privileged</c>.
/// </summary>
internal sealed class BindingLevelAdmission(ClusterAuthorizer authorizer, StoredValueValidator values) : AdmissionPlugin
{
    private static readonly SecurityPolicy Baseline = new(SecurityLevel.Baseline, SecurityPolicy.Latest);
    private static readonly ResourceDescriptor Bindings = RbacResources.OfKind("RoleBinding");

    public override bool Handles(in AdmissionTarget target) => target.WritesObject
        && target.Resource is { Plural: "rolebindings" or "roles" or "clusterroles", Group: RbacResources.Group };

    public override void Validate(AdmissionRequest request)
    {
        foreach (var (name, person, _) in FindUnprotected(request))
        {
            if (FindViolations(request, name).FirstOrDefault() is { } violation)
            {
                throw ApiErrors.Forbidden(request.Resource, request.Name,
                    $"{Excerpt.Of(person, 60)} could become root on the nodes, because namespace {name} has no Pod "
                    + $"Security level, and {violation}. Remove that, or choose a level first: "
                    + $"kubectl label namespace {name} {PodGrants.Label}=baseline (or privileged)");
            }

            request.Warnings.Add($"namespace {name} gets {PodGrants.Label}=baseline, so that its pods cannot be "
                + "privileged, mount host paths or run as host processes");
        }
    }

    public override void Commit(AdmissionRequest request)
    {
        if (request.IsRemoval) return;
        foreach (var (_, _, record) in FindUnprotected(request))
        {
            var document = StoredObjects.ToDocument(record);
            document.Metadata().ObjectOrNew("labels")[PodGrants.Label] = "baseline";
            request.Include(new Replacement(record, StoredForm.Encode(document)));
        }
    }

    private static bool HasLevel(Store.Record record) =>
        StoredObjects.ToDocument(record).Text("metadata", "labels", PodGrants.Label) != "";

    // Returns each namespace without a level in which the write lets someone run pods.
    private IEnumerable<(string Name, string Person, Store.Record Record)> FindUnprotected(AdmissionRequest request)
    {
        if (request.Namespace is { Length: > 0 } own)
        {
            if (request.NamespaceRecord is not { } home || HasLevel(home)) yield break;
            if (FindPerson(request) is { } person) yield return (own, person, home);
            yield break;
        }

        var bindings = FindWidenedBindings(request, "ClusterRole").ToLookup(one => one.Text("metadata", "namespace"));
        if (bindings.Count == 0) yield break;
        foreach (var record in RecordsOf(request, Namespace.Resource, null).Where(one => !HasLevel(one)))
        {
            var name = StoredObjects.ToDocument(record).Text("metadata", "name");
            var first = bindings[name].SelectMany(PodGrants.PeopleIn).FirstOrDefault();
            if (first is not null) yield return (name, first, record);
        }
    }

    // Returns someone whom a RoleBinding or Role newly lets run pods.
    private string? FindPerson(AdmissionRequest request)
    {
        if (request.Object.Object("roleRef") is not { } role)
        {
            return FindWidenedBindings(request, "Role").SelectMany(PodGrants.PeopleIn).FirstOrDefault();
        }

        var rules = authorizer.Policy.FindRole(role.Text("kind"), request.Namespace, role.Text("name"));
        if (rules is null || !PodGrants.RunsPods(rules.Value, request.Namespace)) return null;
        return PodGrants.PeopleIn(request.Object).Except(PodGrants.PeopleIn(request.OldObject)).FirstOrDefault();
    }

    // A binding may precede its role, or the rule that the role gains. Aggregation writes such rules too.
    private IEnumerable<JsonObject> FindWidenedBindings(AdmissionRequest request, string roleKind)
    {
        if (!PodGrants.RunsPods(PolicyRules.Of(request.Object!), request.Namespace)) return [];
        if (request.OldObject is { } old && PodGrants.RunsPods(PolicyRules.Of(old), request.Namespace)) return [];
        return RecordsOf(request, Bindings, request.Namespace).Select(StoredObjects.ToDocument)
            .Where(one => one.Text("roleRef", "kind") == roleKind && one.Text("roleRef", "name") == request.Name);
    }

    // A Deployment's earlier ReplicaSets start no pods unless it is rolled back.
    private IEnumerable<string> FindViolations(AdmissionRequest request, string @namespace) =>
        from kind in PodGrants.Workloads
        from item in RecordsOf(request, kind, @namespace).Select(StoredObjects.ToDocument)
        where item.Text("status", "phase") is not (PodPhase.Succeeded or PodPhase.Failed)
        where item.TextOrNull("status", "completionTime") is null
        where kind.Plural != "replicasets" || item.Count("metadata", "ownerReferences") == 0
        from pod in PodsOf(item, kind)
        from violation in PodSecurityChecks.Evaluate(pod, Baseline)
        select $"{kind.Kind.Kind} {item.Text("metadata", "name")} would violate baseline: {violation}";

    private static IEnumerable<JsonObject> PodsOf(JsonObject item, ResourceDescriptor kind) =>
        kind == Pod.Resource ? [item] : WorkloadTemplates.Of(item, kind).Select(template => template.Pod);

    private IEnumerable<Store.Record> RecordsOf(AdmissionRequest request, ResourceDescriptor kind, string? @namespace)
    {
        var start = ObjectKeys.Prefix(kind, @namespace);
        return request.View.Range(start, ObjectKeys.EndOf(start)).Select(record => values.Check(kind, record))
            .OfType<Store.Record>();
    }
}
