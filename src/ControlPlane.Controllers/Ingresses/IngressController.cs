using ControlPlane.Api.Control;
using ControlPlane.Api.Kinds.ConfigMaps;
using ControlPlane.Api.Kinds.DaemonSets;
using ControlPlane.Api.Kinds.Ingresses;
using ControlPlane.Api.Kinds.Leases;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Kinds.Secrets;
using ControlPlane.Api.Kinds.ServiceAccounts;
using ControlPlane.Api.Kinds.Services;
using ControlPlane.Api.Resources;
using ControlPlane.Controllers.Runtime;

namespace ControlPlane.Controllers.Ingresses;

/// <summary>
/// The leader's part of the built-in ingress: maintains its IngressClass, runs the proxy while there is an Ingress to
/// serve, and writes the status of Ingresses.
/// </summary>
internal static class IngressController
{
    public static IController Create(ControllerContext context)
    {
        ResourceDescriptor[] own = [DaemonSet.Resource, ServiceAccount.Resource, Pod.Resource, Lease.Resource];
        ResourceDescriptor[] referenced = [Service.Resource, Secret.Resource];
        var controller = new SweepController(context, "ingress-controller", TimeSpan.FromSeconds(30),
            [IngressView.Resource, IngressClassView.Resource, ConfigMap.Resource, .. own, .. referenced], Sweep,
            wakes: IngressView.Resource);
        controller.WakeOn(IngressClassView.Resource, _ => true);
        controller.WakeOn(ConfigMap.Resource, map => map.Name == ClusterFeature.Key.Name);
        foreach (var kind in own) controller.WakeOn(kind, one => BuiltInIngress.IsProxyObject(one.Namespace, one.Name));
        var ingresses = context.Informers.For(IngressView.Resource);
        foreach (var kind in referenced)
        {
            controller.WakeOn(kind, one => ingresses.Cache.InNamespace(one.Namespace!).Any());
        }

        return controller;
    }

    public static Plan Sweep(World world)
    {
        var plan = new Plan();
        var key = ClusterFeature.Key;
        var isEnabled = ClusterFeature.Ingress.IsEnabledIn(world.Get<ConfigMap>(key.Namespace, key.Name));
        SyncClass(plan, world, isEnabled);
        var served = isEnabled ? BuiltInIngress.Select(world.All<IngressView>(), world.All<IngressClassView>()) : [];
        SyncProxy(plan, world, isNeeded: served.Count > 0);
        var statuses = new IngressStatuses(world, served);
        foreach (var ingress in world.All<IngressView>()) plan.Consider(ingress, () => statuses.Sync(plan, ingress));
        return plan;
    }

    private static void SyncClass(Plan plan, World world, bool isEnabled)
    {
        var existing = world.Get<IngressClassView>(null, BuiltInIngress.ClassName);
        if (!isEnabled && existing is { IsBuiltIn: true }) plan.Delete(existing);
        if (!isEnabled || existing is not null) return;
        var isDefault = !world.All<IngressClassView>().Any(other => other.IsDefault);
        plan.Create(IngressClassView.Resource, IngressManifests.ForClass(isDefault));
    }

    // An existing DaemonSet is left as it is, so that an administrator can edit and restart it.
    private static void SyncProxy(Plan plan, World world, bool isNeeded)
    {
        var existing = world.Get<DaemonSet>(BuiltInIngress.Namespace, BuiltInIngress.Name);
        if (!isNeeded)
        {
            if (existing is { Metadata.IsBeingDeleted: false }) plan.Delete(existing);
        }
        else if (world.Get<ServiceAccount>(BuiltInIngress.Namespace, BuiltInIngress.Name) is null)
        {
            plan.Create(ServiceAccount.Resource, IngressManifests.ForServiceAccount());
        }
        else if (existing is null) plan.Create(DaemonSet.Resource, IngressManifests.ForDaemonSet());
    }
}
