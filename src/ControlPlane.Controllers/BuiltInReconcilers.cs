using ControlPlane.Api.Control;
using ControlPlane.Api.Kinds.CronJobs;
using ControlPlane.Api.Kinds.DaemonSets;
using ControlPlane.Api.Kinds.Deployments;
using ControlPlane.Api.Kinds.Ingresses;
using ControlPlane.Api.Kinds.Jobs;
using ControlPlane.Api.Kinds.PersistentVolumeClaims;
using ControlPlane.Api.Kinds.PersistentVolumes;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Kinds.ReplicaSets;
using ControlPlane.Api.Kinds.ReplicationControllers;
using ControlPlane.Api.Kinds.Roles;
using ControlPlane.Api.Kinds.Services;
using ControlPlane.Api.Kinds.Workflows;
using ControlPlane.Controllers.ClusterRoles;
using ControlPlane.Controllers.CronJobs;
using ControlPlane.Controllers.DaemonSets;
using ControlPlane.Controllers.Deployments;
using ControlPlane.Controllers.EphemeralVolumes;
using ControlPlane.Controllers.Frameworks;
using ControlPlane.Controllers.Ingresses;
using ControlPlane.Controllers.Jobs;
using ControlPlane.Controllers.PersistentVolumes;
using ControlPlane.Controllers.ReplicaSets;
using ControlPlane.Controllers.Runtime;
using ControlPlane.Controllers.Services;
using ControlPlane.Controllers.StartOrdering;
using ControlPlane.Controllers.StatefulSets;
using ControlPlane.Controllers.Workflows;

namespace ControlPlane.Controllers;

/// <summary>
/// The built-in reconcilers that need no arguments. They are listed because a native binary cannot discover them. A
/// test fails if one is missing.
/// </summary>
internal static class BuiltInReconcilers
{
    public static IEnumerable<IController> For(ControllerContext context, int workers)
    {
        return
        [
            Of<ClusterRole, ClusterRoleAggregation>(),
            Of<CronJob, CronJobReconciler>(),
            Of<DaemonSet, DaemonSetReconciler>(),
            Of<Deployment, DeploymentReconciler>(),
            Of<Pod, EphemeralVolumeReconciler>(),
            Of<Pod, TaskRelease>(),
            Of<IngressView, AppGuardReconciler>(),
            Of<Job, JobReconciler>(),
            Of<Pod, OrphanRelease>(),
            Of<PersistentVolumeClaim, ClaimBinder>(),
            Of<PersistentVolume, VolumeReclaimer>(),
            Of<ReplicaSet, ReplicaSetReconciler>(),
            Of<ReplicationController, ReplicationControllerReconciler>(),
            Of<Service, LoadBalancerReconciler>(),
            Of<Service, ServiceReconciler>(),
            Of<Pod, StartOrderReconciler>(),
            new StatefulSetController(context, workers),
            Of<Job, StepRelease>(),
            Of<Pod, OutputRelease>(),
            Of<Workflow, WorkflowReconciler>(),
            Of<WorkflowRun, WorkflowRunReconciler>(),
        ];

        IController Of<T, TReconciler>() where T : class, IResource<T> where TReconciler : IReconciler<T>, new() =>
            new ReconcilerController<T, TReconciler>(context, new(), workers);
    }
}
