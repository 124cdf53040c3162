using System.Collections.Immutable;
using ControlPlane.Api.Control;
using ControlPlane.Api.Kinds.Frameworks;
using ControlPlane.Api.Views;
using ControlPlane.Controllers.Runtime;
using ControlPlane.Placement.Columns;
using ControlPlane.Scheduling.Constraints;
using ControlPlane.Scheduling.State;

namespace ControlPlane.Controllers.Scheduler.Offers;

/// <summary>Stores the offers that a round has made, and deletes those that have ended.</summary>
internal sealed class OfferWriter(ControllerContext context, ClusterState state)
{
    // Concurrent writes share a Raft entry.
    private const int ConcurrencyMax = 256;

    private static readonly TimeSpan CheckInterval = TimeSpan.FromMilliseconds(500);
    private static readonly TimeSpan RejectionBackoff = TimeSpan.FromSeconds(5);

    private readonly long _start = context.Time.GetTimestamp();
    private readonly List<HeldOffer> _undeleted = [];
    private TimeSpan _nextCheck;

    /// <summary>Ends the offers that are due, and deletes all that have ended.</summary>
    /// <returns>The offers that can no longer be accepted. They still hold their resources.</returns>
    public async Task<List<HeldOffer>> DeleteEndedAsync(CancellationToken cancellationToken)
    {
        var offers = state.Offers;
        if (offers.NamePrefix.Length == 0) offers.NamePrefix = $"{context.Random.Next(1 << 24):x6}";
        if (UpdateClock() >= _nextCheck)
        {
            _nextCheck = offers.Now + CheckInterval;
            OfferExpiry.Check(state);
            offers.Ended.AddRange(_undeleted);
            _undeleted.Clear();
        }

        var deleted = new List<HeldOffer>();
        foreach (var (offer, error) in await DrainAsync(offers.Ended, DeleteAsync))
        {
            if (error is null or { IsNotFound: true })
            {
                deleted.Add(offer);
                continue;
            }

            _undeleted.Add(offer);
            context.Logger.Rejected(ClusterState.SchedulerName, $"the deletion of {offer.Key}", error.Message);
        }

        foreach (var expired in deleted.Where(offer => offer is { End: OfferEnd.Expired, Response: null })
            .Select(offer => offer.Framework.View).OfType<Framework>().Distinct())
        {
            context.Events.Record(ClusterState.SchedulerName, Plan.EventOnCreate(expired, "Warning", "OfferExpired",
                $"An offer got no response. Accept or decline each within {OfferExpiry.ContendedTimeout.Seconds} s."));
        }

        return deleted;

        async Task DeleteAsync(HeldOffer offer)
        {
            var last = await context.Client.DeleteAsync(offer.Key, DeleteQuery.Default, cancellationToken);
            offer.Response ??= last.As<Offer>().Status is { Phase: not null } response ? response : null;
        }
    }

    public async Task PublishAsync(CancellationToken cancellationToken)
    {
        var results = await DrainAsync(state.Offers.Unpublished, offer => context.Client.CreateAsync(
            Offer.Resource, offer.Key.Namespace, PlanExecutor.Encode(KindJson.ToDocument(ViewOf(offer, state.Nodes))),
            WriteQuery.Default, cancellationToken));
        var now = UpdateClock();
        foreach (var (offer, error) in results)
        {
            offer.MadeAt = now;
            if (error is null) continue;
            // It may have been stored nevertheless, so it is deleted like any other.
            state.Offers.End(offer, OfferEnd.Rescinded);
            offer.Framework.BackOff(now + RejectionBackoff, $"An offer could not be stored: {error.Message}");
        }
    }

    private TimeSpan UpdateClock() => state.Offers.Now = context.Time.GetElapsedTime(_start);

    private static async Task<List<(HeldOffer Offer, ApiException? Error)>> DrainAsync(
        List<HeldOffer> offers, Func<HeldOffer, Task> write)
    {
        var results = new List<(HeldOffer, ApiException?)>();
        foreach (var batch in offers.Chunk(ConcurrencyMax))
        {
            results.AddRange(await Task.WhenAll(batch.Select(TryAsync)));
        }

        offers.Clear();
        return results;

        async Task<(HeldOffer, ApiException?)> TryAsync(HeldOffer offer)
        {
            try
            {
                await write(offer);
                return (offer, null);
            }
            catch (ApiException error)
            {
                return (offer, error);
            }
        }
    }

    private Offer ViewOf(HeldOffer offer, NodeTable nodes) => new()
    {
        Metadata = new()
        {
            Name = offer.Key.Name,
            Labels = ImmutableDictionary<string, string>.Empty.Add(Framework.Label, offer.Framework.Name.Name),
        },
        Spec = new()
        {
            Framework = offer.Framework.Name.Name,
            NodeName = offer.NodeName,
            NodeLabels = nodes.AttributesOf(nodes.RowOf(offer.NodeName))!.Labels
                .ToImmutableSortedDictionary(StringComparer.Ordinal),
            Resources = offer.Requests.Where(request => !nodes.IsHostPort(request.Resource))
                .Select(request => (Name: nodes.ResourceName(nodes.RegularOf(request.Resource)), request.Amount))
                .ToDictionary(one => one.Name, one => PodDemand.QuantityOf(one.Name, one.Amount).ToString()),
            Revocable = offer.IsRevocable ? true : null,
            // Consecutive ports have the same distance from their index.
            HostPorts = [.. offer.Ports.Index().GroupBy(port => port.Item - port.Index, port => port.Item)
                .Select(run => new PortRange(run.First(), run.Last()))],
            Gpus = offer.Gpus.Count == 0 ? null : offer.Gpus.ToString(),
            ExpiresAt = context.Time.GetUtcNow() + OfferExpiry.Timeout,
        },
    };
}
