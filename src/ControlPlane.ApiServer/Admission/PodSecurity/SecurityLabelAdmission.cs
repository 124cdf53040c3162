using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.Namespaces;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.ApiServer.Storage;

namespace ControlPlane.ApiServer.Admission.PodSecurity;

/// <summary>Validates a namespace's PodSecurity labels, and warns about pods that a new level rejects.</summary>
internal sealed class SecurityLabelAdmission(StoredValueValidator values) : AdmissionPlugin
{
    // Kubernetes' limit. The check only produces warnings, and must not hold up the write.
    private const int PodsCheckedMax = 3000;

    public override bool Handles(in AdmissionTarget target) =>
        target.Resource == Namespace.Resource && target.WritesObject;

    public override void Validate(AdmissionRequest request)
    {
        var before = LabelsOf(request.OldObject);
        var after = LabelsOf(request.Object);
        var errors = new FieldErrors();
        foreach (var (name, value) in after.Except(before)) SecurityPolicy.ValidateLabel(name, value, errors);
        if (errors.Any) throw ApiErrors.Invalid(Namespace.Resource.Kind, request.Name, errors);
        var previous = SecurityPolicy.Of(before).Enforce;
        var policy = SecurityPolicy.Of(after).Enforce;
        if (policy.IsPrivileged || (policy.Minor == previous.Minor && policy.Level <= previous.Level)) return;
        WarnAboutPods(request, policy);
    }

    private void WarnAboutPods(AdmissionRequest request, SecurityPolicy policy)
    {
        var start = ObjectKeys.Prefix(Pod.Resource, request.Name);
        var groups = request.View.Range(start, ObjectKeys.EndOf(start)).Take(PodsCheckedMax)
            .Select(record => values.Check(Pod.Resource, record)).OfType<Store.Record>()
            .Select(StoredObjects.ToDocument)
            .GroupBy(
                pod => string.Join(", ", PodSecurityChecks.Evaluate(pod, policy).Select(one => one.Reason)),
                pod => pod.Text("metadata", "name"))
            .Where(group => group.Key.Length > 0).ToList();
        if (groups.Count == 0) return;
        request.Warnings.Add(
            $"existing pods in namespace \"{request.Name}\" violate the new PodSecurity enforce level \"{policy}\"");
        request.Warnings.AddRange(groups.Select(group => group.Count() switch
        {
            1 => $"{group.First()}: {group.Key}",
            2 => $"{group.First()} (and 1 other pod): {group.Key}",
            var count => $"{group.First()} (and {count - 1} other pods): {group.Key}",
        }));
    }

    private static Dictionary<string, string> LabelsOf(JsonObject? document) =>
        (document.Object("metadata", "labels") ?? []).ToDictionary(label => label.Key, label => label.Value.Text());
}
