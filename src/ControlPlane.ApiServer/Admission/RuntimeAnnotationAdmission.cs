using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Api.Kinds.Pods;

namespace ControlPlane.ApiServer.Admission;

/// <summary>
/// Rejects a runtime annotation that no agent accepts, in pods and templates. An object that already has such a value
/// can still be updated.
/// </summary>
internal sealed class RuntimeAnnotationAdmission : AdmissionPlugin
{
    public override bool Handles(in AdmissionTarget target) =>
        target.WritesObject && (target.Resource == Pod.Resource || WorkloadTemplates.ExistIn(target.Resource));

    public override void Validate(AdmissionRequest request)
    {
        foreach (var (path, value) in ValuesOf(request.Object))
        {
            if (value is "" or "images" or "process" || ValuesOf(request.OldObject).Contains((path, value))) continue;
            var errors = new FieldErrors();
            errors.NotSupported($"{path}metadata.annotations[{RuntimeLabels.Runtime}]", value, "images", "process");
            throw ApiErrors.Invalid(request.Resource.Kind, request.Name, errors);
        }

        IEnumerable<(string Path, string Value)> ValuesOf(JsonObject? document)
        {
            if (document is null) return [];
            if (request.Resource == Pod.Resource) return [("", ValueOf(document))];
            return WorkloadTemplates.Of(document, request.Resource).Select(one => ($"{one.Path}.", ValueOf(one.Pod)));
        }
    }

    private static string ValueOf(JsonObject pod) => pod.Text("metadata", "annotations", RuntimeLabels.Runtime);
}
