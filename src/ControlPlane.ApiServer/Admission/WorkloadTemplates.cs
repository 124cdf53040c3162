using System.Text.Json.Nodes;
using ControlPlane.Api.Documents;
using ControlPlane.Api.Resources;

namespace ControlPlane.ApiServer.Admission;

/// <summary>Finds the pod templates in the built-in kinds.</summary>
internal static class WorkloadTemplates
{
    private const string Steps = "spec.steps";

    public static bool ExistIn(ResourceDescriptor resource) => PathOf(resource) is not null;

    /// <summary>Returns each template with its field path.</summary>
    public static IEnumerable<(string Path, JsonObject Pod)> Of(JsonObject document, ResourceDescriptor resource) =>
        PathOf(resource) switch
        {
            null => [],
            Steps => document.Items("spec", "steps")
                .Select((step, index) => ($"{Steps}[{index}].job.template", step.Object("job", "template") ?? [])),
            var path => [(path, document.Object(path.Split('.')) ?? [])],
        };

    private static string? PathOf(ResourceDescriptor resource) => resource.QualifiedName switch
    {
        "podtemplates" => "template",
        "cronjobs.batch" => "spec.jobTemplate.spec.template",
        "replicationcontrollers" or "replicasets.apps" or "deployments.apps" or "statefulsets.apps"
            or "daemonsets.apps" or "jobs.batch" => "spec.template",
        "workflows.controlplane.dev" or "workflowruns.controlplane.dev" => Steps,
        _ => null,
    };
}
