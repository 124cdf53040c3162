using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Tests.InMemory;

namespace ControlPlane.Tests.Agent;

/// <summary>
/// Helpers that act on an agent's pods as a user or the scheduler would, in namespace <c>default</c>.
/// </summary>
internal static class TestApiPodExtensions
{
    /// <summary>Creates a pod and binds it.</summary>
    public static Pod AddPod(this TestApi api, string name, JsonObject spec, string node = "n1",
        JsonObject? annotations = null, JsonObject? labels = null, string? ownerKind = null)
    {
        var pod = api.Create(Pod.Resource, new()
        {
            ["metadata"] = new JsonObject
            {
                ["name"] = name,
                ["namespace"] = "default",
                ["annotations"] = annotations,
                ["labels"] = labels,
                ["ownerReferences"] = ownerKind is null ? null : new JsonArray(new JsonObject
                {
                    ["apiVersion"] = "apps/v1",
                    ["kind"] = ownerKind,
                    ["name"] = "owner",
                    ["uid"] = "owner",
                    ["controller"] = true,
                }),
            },
            ["spec"] = spec,
        }).As<Pod>();
        api.Bind(pod, node);
        return pod;
    }

    /// <summary>Deletes a pod like <c>kubectl delete --grace-period</c>. Zero seconds removes it immediately.</summary>
    public static void DeletePod(this TestApi api, string name, long graceSeconds) =>
        api.Delete(new(Pod.Resource, "default", name), new(GracePeriodSeconds: graceSeconds));

    public static JsonObject? Find(this TestApi api, ResourceDescriptor resource, string? @namespace, string name) =>
        api.Find(new(resource, @namespace, name))?.ToDocument();
}
