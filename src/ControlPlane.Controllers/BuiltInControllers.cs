using ControlPlane.Api.Kinds;
using ControlPlane.Api.Kinds.Events;
using ControlPlane.Api.Kinds.Leases;
using ControlPlane.Api.Kinds.Namespaces;
using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Controllers.Acme;
using ControlPlane.Controllers.Certificates;
using ControlPlane.Controllers.Definitions;
using ControlPlane.Controllers.Events;
using ControlPlane.Controllers.GarbageCollection;
using ControlPlane.Controllers.HorizontalPodAutoscalers;
using ControlPlane.Controllers.Ingresses;
using ControlPlane.Controllers.Leases;
using ControlPlane.Controllers.Namespaces;
using ControlPlane.Controllers.Nodes;
using ControlPlane.Controllers.PersistentVolumes;
using ControlPlane.Controllers.PodDisruptionBudgets;
using ControlPlane.Controllers.Pods;
using ControlPlane.Controllers.Runtime;
using ControlPlane.Controllers.ServiceAccounts;

namespace ControlPlane.Controllers;

/// <summary>Creates the built-in controllers of one leadership term.</summary>
internal static class BuiltInControllers
{
    public static IEnumerable<IController> For(ControllerContext context, ControllerOptions options)
    {
        var kinds = KindTable.Served.All;
        var custom = new CustomKindInformers(context);
        var heartbeats = new HeartbeatTracker(context, options.Nodes);
        var absences = new NodeAbsences();
        return
        [
            .. BuiltInReconcilers.For(context, options.Workers),
            .. ForServiceAccounts(context, options),
            .. options.SignCertificate is { } sign
                ? [new SigningController(context, sign)] : Array.Empty<IController>(),
            new NamespaceDeletion(context, "namespace-controller", kinds, options.NamespaceDeletionDelay),
            custom,
            heartbeats,
            .. options.Nodes.Pings is { } pings
                ? [new SilenceDetector(context, pings).Controller] : Array.Empty<IController>(),
            new DefinitionDeletion(context, "definition-controller"),
            new AttachController(context, options.Workers),
            new AttributesClassProtection(context),
            new GarbageCollector(context, "garbage-collector-controller", options.Workers, kinds, custom),
            new DisruptionBudgetController(context, custom, options.Workers),
            new AutoscalerController(context, "horizontal-pod-autoscaler", options.Workers),
            IngressController.Create(context),
            new AcmeController(context),
            new SweepController(
                context, "node-controller", options.Nodes.SweepPeriod, [Node.Resource, Pod.Resource],
                heartbeats.Sweep, wakes: Node.Resource),
            new SweepController(
                context, "pod-garbage-collector-controller", options.PodGarbageSweepPeriod,
                [Pod.Resource, Node.Resource],
                world => PodGarbageCollector.Sweep(
                    world, absences, options.Nodes.DeletedNodeQuarantine, options.FinishedPodsMax)),
            new SweepController(
                context, "event-expiry-controller", options.ExpirySweepPeriod, [Event.Resource],
                world => EventExpiry.Sweep(world, options.EventLifetime)),
            new SweepController(
                context, "lease-cleanup-controller", options.ExpirySweepPeriod, [Lease.Resource, Node.Resource],
                world => LeaseCleanup.Sweep(world, options.Nodes.OrphanLeaseLifetime)),
        ];
    }

    private static IEnumerable<IController> ForServiceAccounts(ControllerContext context, ControllerOptions options)
    {
        var defaults = new ReconcilerController<Namespace, NamespaceDefaults>(
            context, new(options.CaCertificate), options.Workers);
        yield return defaults;
        if (options.IssueSecretToken is not { } issue) yield break;
        var tokens = new TokenSecretController(context, issue, options.CaCertificate);
        yield return tokens;
        if (options.NextKeyChange is { } next) yield return new KeyChangeResync(next, defaults.Resync, tokens.Resync);
    }
}
