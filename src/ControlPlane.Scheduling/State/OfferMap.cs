using ControlPlane.Api.Kinds.Frameworks;
using ControlPlane.Placement.Columns;
using ControlPlane.Placement.Kernels;
using ControlPlane.Placement.Queues;
using ControlPlane.Placement.Rounds;
using ControlPlane.Scheduling.Constraints;

namespace ControlPlane.Scheduling.State;

/// <summary>
/// The offers that hold resources. One that has ended keeps them until <see cref="Release"/>, because its tasks arrive
/// on another watch.
/// </summary>
internal sealed class OfferMap(NodeTable nodes, QueueMap queues, FrameworkMap frameworks)
{
    private readonly Dictionary<ResourceKey, HeldOffer> _offers = [];
    private readonly Dictionary<string, List<HeldOffer>> _byNode = [];
    private readonly Dictionary<HeldOffer, QueueNode?> _charged = [];
    private QueueTree _tree = queues.Tree;
    private int _nameCount;

    /// <summary>The time since the scheduling loop started.</summary>
    public TimeSpan Now { get; set; }

    /// <summary>Distinguishes the names of this leader's offers from those of earlier ones.</summary>
    public string NamePrefix { get; set; } = "";

    /// <summary>Incremented on every change that can affect a status.</summary>
    public long Version { get; set; }

    public IReadOnlyCollection<HeldOffer> All => _offers.Values;

    /// <summary>The offers that have been made but not yet stored.</summary>
    public List<HeldOffer> Unpublished { get; } = [];

    /// <summary>The offers that have ended but not yet been deleted.</summary>
    public List<HeldOffer> Ended { get; } = [];

    /// <summary>The frameworks that have returned offered capacity since the last round.</summary>
    public HashSet<ScheduledFramework> Returning { get; } = [];

    public IReadOnlyList<HeldOffer> On(string nodeName) => _byNode.GetValueOrDefault(nodeName) ?? [];

    /// <summary>Returns the queue to which an offer is charged, or null if that does not exist.</summary>
    public QueueNode? QueueOf(HeldOffer offer) => _charged[offer];

    public string NewName(ScheduledFramework framework) => $"{framework.Name.Name}-{NamePrefix}{_nameCount++:x}";

    /// <summary>Applies a change to an Offer, which an earlier leader may have made.</summary>
    public void Apply(ClusterChange change)
    {
        var view = change.Latest.As<Offer>();
        var revision = change.Latest.ResourceVersion;
        if (!_offers.TryGetValue(change.Latest.Key, out var offer))
        {
            if (change.IsDeleted || view.Metadata.IsBeingDeleted) return;
            Hold(offer = Adopt(view));
        }

        if (view.Status.Phase is not null)
        {
            offer.Response = view.Status;
            offer.RespondedAt = revision;
        }

        if (change.IsDeleted || !view.IsOpen) End(offer, OfferEnd.Closed);
    }

    public void Hold(HeldOffer offer)
    {
        Version++;
        offer.MadeAt = Now;
        _offers.Add(offer.Key, offer);
        if (!_byNode.TryGetValue(offer.NodeName, out var others)) _byNode.Add(offer.NodeName, others = []);
        others.Add(offer);
        offer.Framework.Add(offer);
        Allocate(offer);
        Charge(offer);
    }

    public void End(HeldOffer offer, OfferEnd end)
    {
        if (offer.End is not null) return;
        offer.End = end;
        Ended.Add(offer);
        CountRescinded(offer, 1);
    }

    /// <summary>Undoes a rescission that has not been written.</summary>
    public void Reinstate(HeldOffer offer)
    {
        CountRescinded(offer, -1);
        Ended.Remove(offer);
        offer.End = null;
    }

    /// <summary>Frees the resources of a deleted offer. Its tasks must have been applied.</summary>
    public void Release(HeldOffer offer)
    {
        Version++;
        _offers.Remove(offer.Key);
        _byNode[offer.NodeName].Remove(offer);
        if (_byNode[offer.NodeName].Count == 0) _byNode.Remove(offer.NodeName);
        Deallocate(offer);
        CountRescinded(offer, -1);
        if (_charged.Remove(offer, out var queue) && queue is not null) _tree.Release(queue, offer.Requests);
        offer.Framework.Remove(offer, Now);
        if (offer.Response?.Tasks != offer.Count) Returning.Add(offer.Framework);
        frameworks.Trim(offer.Framework);
    }

    /// <summary>Charges the offers again if the queue tree was rebuilt.</summary>
    public void Refresh()
    {
        if (_tree == queues.Tree) return;
        _tree = queues.Tree;
        foreach (var offer in _offers.Values) Charge(offer);
    }

    /// <summary>Allocates an offer on its node, if that is in the table.</summary>
    public void Allocate(HeldOffer offer)
    {
        if (nodes.RowOf(offer.NodeName) is var row and not BestFit.None)
        {
            offer.Gpus = nodes.Allocate(row, offer.Requests, offer.Gpus);
        }
    }

    /// <summary>Returns whether a node has less than nothing left of a resource that an offer includes.</summary>
    public bool IsOvercommitted(HeldOffer offer) => nodes.RowOf(offer.NodeName) is var row and not BestFit.None
        && offer.Requests.Any(request => request.Amount > 0 && nodes.FreeOf(row, request.Resource) < 0);

    /// <summary>Returns the offers that keep such a pod off a node, or that use up its queue's limit.</summary>
    public IEnumerable<HeldOffer> Blocking(PodClass wanted, QueueNode queue)
    {
        if (_tree.FindExceededLimit(queue, wanted.Requests) is var (limited, resource))
        {
            return _offers.Values.Where(offer => limited.Contains(_charged[offer]) && offer.Requests.Any(
                request => request.Amount > 0 && nodes.RegularOf(request.Resource) == resource));
        }

        return _byNode.Where(node => nodes.RowOf(node.Key) is var row and not BestFit.None
                && wanted.IsAdmittedBy(nodes, row)
                && Fits(row, node.Value, 1) && !Fits(row, node.Value, 0))
            .SelectMany(node => node.Value);

        bool Fits(int row, List<HeldOffer> offers, int sign) => wanted.Requests.All(request => request.Amount <=
            nodes.FreeOf(row, request.Resource) + (sign * offers.Sum(offer => offer.AmountOf(request.Resource))));
    }

    private HeldOffer Adopt(Offer view)
    {
        var ports = view.Spec.HostPorts.SelectMany(range => range.Ports()).ToList();
        var amounts = PodDemand.Read(view.Spec.Resources).Append(new(NodeTable.DynamicPortsName, ports.Count));
        var requests = amounts.Select(one => new ResourceAmount(nodes.ResourceId(one.Key), one.Value));
        return new(frameworks.Of(new(view.Metadata.Namespace, view.Spec.Framework)), view.Metadata.Name,
            view.Spec.NodeName, view.Spec.Revocable == true ? nodes.RevocableOf([.. requests]) : [.. requests])
        {
            Count = view.Count,
            IsRevocable = view.Spec.Revocable == true,
            Ports = [.. ports],
            Gpus = GpuSet.Parse(view.Spec.Gpus) ?? default,
        };
    }

    private void Deallocate(HeldOffer offer)
    {
        if (nodes.RowOf(offer.NodeName) is var row and not BestFit.None) nodes.Release(row, offer.Requests, offer.Gpus);
    }

    private void Charge(HeldOffer offer)
    {
        var queue = _charged[offer] = queues.Of(offer.Key.Namespace!).Node;
        if (queue is not null) _tree.Allocate(queue, offer.Requests);
        CountRescinded(offer, 1);
    }

    private void CountRescinded(HeldOffer offer, int sign)
    {
        if (offer.End == OfferEnd.Rescinded && _charged.GetValueOrDefault(offer) is { } queue)
        {
            _tree.CountNotRunning(queue, offer.NodeName, offer.Requests, sign);
        }
    }
}
