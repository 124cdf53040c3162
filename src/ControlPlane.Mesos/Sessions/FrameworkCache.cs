using ControlPlane.Api.Kinds.Frameworks;
using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Client.Informers;
using ControlPlane.Controllers.Runtime;
using ControlPlane.Mesos.Tasks;

namespace ControlPlane.Mesos.Sessions;

/// <summary>Reads one framework's tasks and offers from the leader's informers.</summary>
internal sealed class FrameworkCache(ControllerContext context, ResourceObject framework)
{
    private readonly Informer _pods = context.Informers.For(Pod.Resource);
    private readonly Informer _offers = context.Informers.For(Offer.Resource);

    public ResourceKey Key => framework.Key;

    public string Uid => framework.Uid;

    // An owner reference in another namespace is not valid, although the index includes it.
    public IEnumerable<Pod> Pods =>
        _pods.Cache.OwnedBy(Uid).Where(item => item.Namespace == Key.Namespace).Select(item => item.As<Pod>());

    public IEnumerable<Offer> Offers =>
        _offers.Cache.InNamespace(Key.Namespace!).Select(item => item.As<Offer>()).Where(IsOpen);

    public Pod? FindPod(string name) =>
        _pods.Cache.Get(Key.Namespace, name)?.As<Pod>() is { } pod && pod.Metadata.ControllerRef?.Uid == Uid
            ? pod : null;

    public Offer? FindOffer(string name) =>
        _offers.Cache.Get(Key.Namespace, name)?.As<Offer>() is { } offer && IsOpen(offer) ? offer : null;

    public Node? FindNode(string name) => context.Informers.For(Node.Resource).Cache.Get(null, name)?.As<Node>();

    /// <summary>
    /// Returns a function that finds tasks by ID. If an ID was reused, it prefers the task that is not acknowledged as
    /// terminal. It scans the pods at most once, for the members of groups.
    /// </summary>
    public Func<string, MesosTask?> NewLookup()
    {
        ILookup<string, MesosTask>? members = null;
        return id =>
        {
            var named = FindPod(TaskPods.NameOf(Key.Name, id)) is { } pod ? MesosTask.In(pod).FirstOrDefault() : null;
            if (named is { Acknowledged: not UpdateStage.Terminal }) return named;
            members ??= Pods.Where(one => one.Spec.Containers.Length > 1).SelectMany(MesosTask.In)
                .ToLookup(task => task.Id);
            return members[id].MinBy(task => task.Acknowledged) ?? named;
        };
    }

    /// <summary>Waits until the caches include every write so far.</summary>
    public async Task CatchUpAsync(CancellationToken cancellationToken)
    {
        var latest = await context.Client.ListAsync(Framework.Resource, new(Key.Namespace), cancellationToken);
        await _offers.CatchUpAsync(latest.Revision, cancellationToken);
        await _pods.CatchUpAsync(latest.Revision, cancellationToken);
    }

    private bool IsOpen(Offer offer) => offer.IsOpen && offer.Spec.Framework == Key.Name;
}
