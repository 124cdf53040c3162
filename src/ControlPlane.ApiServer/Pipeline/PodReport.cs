using System.Text.Json.Nodes;
using ControlPlane.Api.Errors;
using ControlPlane.Api.Patches;
using ControlPlane.Api.Resources;
using ControlPlane.Api.Schemas;
using ControlPlane.ApiServer.Security;
using ControlPlane.Store.Commands;
using ControlPlane.Store.States;

namespace ControlPlane.ApiServer.Pipeline;

/// <summary>A patch of a pod's status that shares a log entry with others. It is checked like any patch.</summary>
internal sealed class PodReport(PipelineContext context, ResourceKey pod, JsonNode patch, Caller caller) : Write([])
{
    public override ApiException Overtaken() => ApiErrors.StaleConflict(pod.Resource, pod.Name);

    protected override Transaction? Prepare(StoreView view)
    {
        if (NodeScope.Of(caller) is { } scope) NodeRestriction.CheckBound(scope, pod, context.Require(view, pod));
        var request = new WriteRequest(caller, FieldValidation.Strict, DryRun: false, []);
        var update = Update.Of(context, pod, "status", PatchKind.StrategicMerge, patch, request);
        var command = update.Judge(view);

        // The end of a pod changes the quotas of its namespace. Such writes take turns, and so must go alone.
        Refusal = update.Turn is null ? update.Refusal : Overtaken();
        return Refusal is null ? command : null;
    }
}
