using ControlPlane.Api.Control;
using ControlPlane.Api.Kinds.ConfigMaps;
using ControlPlane.Api.Kinds.Ingresses;
using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Api.Kinds.Services;
using ControlPlane.Api.Views;

namespace ControlPlane.Controllers.Services;

/// <summary>Publishes the addresses of the ready nodes whose agents expose a LoadBalancer Service.</summary>
public sealed class LoadBalancerReconciler : IReconciler<Service>
{
    public static string Name => "load-balancer-controller";

    public static Interest Interest => Interest.For<Service>(one => one.UsesDefaultLoadBalancer || HasOurStatus(one))
        .Watches<Node>(AffectedBy).Watches<ConfigMap>();

    public Plan Reconcile(Service resource, World world)
    {
        var name = new ObjectName(resource.Metadata.Namespace, resource.Metadata.Name);
        var addresses = (resource.UsesDefaultLoadBalancer ? world.All<Node>() : [])
            .Where(node => ServicesOn(node).Contains(name) && node.IsReady)
            .Select(AddressOf).OfType<string>()
            .Select(address => new LoadBalancerIngress(address)).Distinct().ToList();
        if (addresses.Count > 0 && FloatingAddressOf(resource, name, world) is { } shared) addresses = [new(shared)];
        if (addresses.Count == 0 && !HasOurStatus(resource)) return new();
        var conditions = resource.Status?.Conditions?.ToList() ?? [];
        if (addresses.Count == 0) conditions.RemoveAll(IsOurs);
        else if (!conditions.Exists(IsOurs))
        {
            conditions.Add(new()
            {
                Type = ExposedStatus.ServedCondition,
                Status = "True",
                Reason = ExposedStatus.Served,
                Message = "the listed nodes have opened the ports",
                LastTransitionTime = world.Now,
            });
        }

        var status = ExposedStatus.Of(addresses) with { Conditions = conditions.Count == 0 ? null : conditions };
        return new Plan().SetStatus(resource, resource with { Status = status },
            new Dictionary<string, string?> { [ExposedStatus.Annotation] = null });
    }

    private static string? AddressOf(Node node) =>
        node.Metadata.Annotations?.GetValueOrDefault(ExposedStatus.AddressAnnotation)
        ?? node.Status.Addresses.FirstOrDefault(address => address.Type == "InternalIP")?.Address;

    // Any candidate can become the holder, so all must have opened the ports. With `Local`, that changes too often.
    private static string? FloatingAddressOf(Service service, ObjectName name, World world)
    {
        var address = world.Settings.FloatingAddress;
        if (address is null || service.Spec.ExternalTrafficPolicy == "Local") return null;
        if (!FloatingAddress.Serves(address, service.Spec)) return null;
        var candidates = world.All<Node>().Where(one => one.IsReady && FloatingAddress.CanHold(one, address)).ToList();
        return candidates.Count > 0 && candidates.TrueForAll(node => ServicesOn(node).Contains(name)) ? address : null;
    }

    // A change of the floating address's setting shows in the candidates' reports.
    private static IEnumerable<ObjectName> AffectedBy(Node node, World world) => FloatingReport.Of(node) is null
        ? ServicesOn(node) : world.All<Node>().Append(node).SelectMany(ServicesOn).Distinct();

    private static bool IsOurs(Condition condition) => condition.Type == ExposedStatus.ServedCondition;

    private static bool HasOurStatus(Service service) => service.Status?.Conditions?.Any(IsOurs) == true
        || service.Metadata.Annotations?.ContainsKey(ExposedStatus.Annotation) == true;

    private static IEnumerable<ObjectName> ServicesOn(Node node) =>
        node.Metadata.Annotations?.GetValueOrDefault(ExposedStatus.NodeAnnotation) is not { } list ? []
            : list.Split(',').Select(name => name.Split('/')).Select(parts => new ObjectName(parts[0], parts[^1]));
}
