using System.Text.Json.Nodes;
using ControlPlane.Api.Control;
using ControlPlane.Api.Kinds.Clusters;
using ControlPlane.Api.Kinds.ConfigMaps;
using ControlPlane.Api.Kinds.DaemonSets;
using ControlPlane.Api.Kinds.Ingresses;
using ControlPlane.Api.Kinds.Leases;
using ControlPlane.Api.Kinds.Namespaces;
using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Kinds.Secrets;
using ControlPlane.Api.Kinds.ServiceAccounts;
using ControlPlane.Api.Kinds.Services;
using ControlPlane.Api.Views;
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
        var memory = new IngressMemory();
        var controller = new SweepController(context, "ingress-controller", TimeSpan.FromSeconds(30),
            [IngressView.Resource, IngressClassView.Resource, ConfigMap.Resource, Namespace.Resource, Node.Resource,
                .. own, .. referenced], world => Sweep(world, memory), wakes: IngressView.Resource);
        controller.WakeOn(Lease.Resource, lease => ClaimRecord.IsRecord(lease.Namespace, lease.Name));
        controller.WakeOn(IngressClassView.Resource, _ => true);
        controller.WakeOn(Namespace.Resource, _ => true);
        controller.WakeOn(Node.Resource, node => FloatingReport.Of(node.As<Node>()) is not null);
        controller.WakeOn(ConfigMap.Resource, map => map.Name == ClusterFeature.Key.Name);
        foreach (var kind in own) controller.WakeOn(kind, one => BuiltInIngress.IsProxyObject(one.Namespace, one.Name));
        var ingresses = context.Informers.For(IngressView.Resource);
        foreach (var kind in referenced)
        {
            controller.WakeOn(kind, one => ingresses.Cache.InNamespace(one.Namespace!).Any());
        }

        return controller;
    }

    public static Plan Sweep(World world, IngressMemory memory)
    {
        var plan = new Plan();
        var settings = world.Settings;
        var isEnabled = settings.IsEnabled(ClusterFeature.Ingress);
        SyncClass(plan, world, isEnabled);
        var classes = world.All<IngressClassView>();
        var served = isEnabled ? BuiltInIngress.Select(world.All<IngressView>(), classes, settings) : [];
        var records = world.All<Lease>(BuiltInIngress.Namespace)
            .Where(lease => ClaimRecord.IsRecord(lease.Metadata.Namespace, lease.Metadata.Name)).ToList();
        var claims = IngressClaims.Of(served, served.Count > 0 ? world.All<Namespace>() : [], records);
        SyncRecords(plan, claims, records);
        memory.StartSweep();
        var statuses = new IngressStatuses(world, served, claims, memory);
        foreach (var ingress in world.All<IngressView>()) plan.Consider(ingress, () => statuses.Sync(plan, ingress));

        // A status is recognized as ours by the proxies' addresses, so they go last.
        if (served.Count > 0) SyncProxy(plan, world, memory);
        else if (!world.All<IngressView>().Any(statuses.HasOurStatus)) DeleteProxy(plan, world, memory);
        return plan;
    }

    private static void SyncRecords(Plan plan, IngressClaims claims, List<Lease> records)
    {
        var obsolete = records.ToDictionary(lease => lease.Metadata.Name);
        foreach (var wanted in claims.Records())
        {
            var document = KindJson.ToDocument(wanted);
            if (!obsolete.Remove(wanted.Metadata.Name, out var existing)) plan.Create(Lease.Resource, document);
            else if (ClaimRecord.EntriesOf(existing) != ClaimRecord.EntriesOf(wanted))
            {
                plan.Patch(existing, new JsonObject { ["metadata"] = document["metadata"]!.DeepClone() });
            }
        }

        foreach (var lease in obsolete.Values) plan.Delete(lease);
    }

    private static void SyncClass(Plan plan, World world, bool isEnabled)
    {
        var existing = world.Get<IngressClassView>(null, BuiltInIngress.ClassName);
        if (!isEnabled && existing is { IsBuiltIn: true }) plan.Delete(existing);
        if (!isEnabled || existing is not null) return;
        var isDefault = !world.All<IngressClassView>().Any(other => other.IsDefault);
        plan.Create(IngressClassView.Resource, IngressManifests.ForClass(isDefault));
    }

    // An existing DaemonSet is left as it is, so that an administrator can edit and restart it. The exception is the
    // default update strategy, which closes the ports.
    private static void SyncProxy(Plan plan, World world, IngressMemory memory)
    {
        var existing = world.Get<DaemonSet>(BuiltInIngress.Namespace, BuiltInIngress.Name);
        if (world.Get<ServiceAccount>(BuiltInIngress.Namespace, BuiltInIngress.Name) is null)
        {
            plan.Create(ServiceAccount.Resource, IngressManifests.ForServiceAccount());
        }
        else if (existing is null) plan.Create(DaemonSet.Resource, IngressManifests.ForDaemonSet());
        else if (existing.Metadata.Uid == memory.DeletedProxies) DeleteProxy(plan, world, memory);
        else if (existing.Spec.UpdateStrategy is { Type: not "OnDelete", RollingUpdate.MaxUnavailable.Number: 1 })
        {
            plan.Patch(existing, IngressManifests.SurgePatch());
        }
    }

    private static void DeleteProxy(Plan plan, World world, IngressMemory memory)
    {
        var existing = world.Get<DaemonSet>(BuiltInIngress.Namespace, BuiltInIngress.Name);
        if (existing is not { Metadata.IsBeingDeleted: false }) return;
        plan.Delete(existing);
        memory.DeletedProxies = existing.Metadata.Uid;
    }
}
