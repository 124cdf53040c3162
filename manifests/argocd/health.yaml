# Health checks for the kinds of controlplane.dev. Merge them into Argo CD's settings:
#   kubectl -n argocd patch configmap argocd-cm --patch-file manifests/argocd/health.yaml
apiVersion: v1
kind: ConfigMap
metadata:
  name: argocd-cm
data:
  resource.customizations.health.controlplane.dev_DatabaseServer: &script |
    local status = obj.status or {}
    local conditions = {}
    for _, condition in ipairs(status.conditions or {}) do conditions[condition.type] = condition end
    local ready = conditions.Ready

    -- A queue without a parent has nothing to wait for.
    if ready == nil and obj.kind == "Queue" then return {status = "Healthy"} end
    if ready == nil then return {status = "Progressing", message = "No conditions yet; they need version level 8"} end
    if status.observedGeneration ~= nil and status.observedGeneration ~= obj.metadata.generation then
      return {status = "Progressing", message = "Waiting for its controller"}
    end
    if ready.status == "True" then return {status = "Healthy", message = ready.message} end
    local hasFailed = conditions.Stalled ~= nil or ready.reason == "Blocked" or ready.reason == "Down"
    return {status = hasFailed and "Degraded" or "Progressing", message = ready.message}
  resource.customizations.health.controlplane.dev_App: *script
  resource.customizations.health.controlplane.dev_Queue: *script
  resource.customizations.health.controlplane.dev_VolumeBackup: *script
  resource.customizations.health.controlplane.dev_VolumeMove: *script
  resource.customizations.health.controlplane.dev_VolumeRestore: *script
  resource.customizations.health.controlplane.dev_WorkflowRun: *script
