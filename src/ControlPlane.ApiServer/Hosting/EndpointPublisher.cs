using System.Collections.Immutable;
using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.Services;
using ControlPlane.ApiServer.Pipeline;
using ControlPlane.ApiServer.Storage;
using ControlPlane.ApiServer.Writes;
using ControlPlane.Replica;

namespace ControlPlane.ApiServer.Hosting;

/// <summary>
/// Maintains Endpoints <c>default/kubernetes</c>. Each server lists itself, and the leader marks the others by their
/// state in the store's membership. It writes only when something changes (ADR 120).
/// </summary>
/// <param name="request">Returns the options of a write.</param>
internal sealed class EndpointPublisher(
    ApiPipeline pipeline, IReplicatedStore store, string host, int port, Func<WriteRequest> request)
{
    public static readonly ResourceKey Key = new(Endpoints.Resource, "default", "kubernetes");

    private static readonly TimeSpan Interval = TimeSpan.FromSeconds(1);

    // Longer than an election, so that a busy server does not change every node's rules.
    private static readonly TimeSpan SilenceMax = TimeSpan.FromSeconds(3);

    private readonly StuckMembers _stuck = new();

    private ListedServer Self => new(host, port, store.Leadership.Self.ToString(), IsReady: true);

    private TimeProvider Time => pipeline.Context.Time;

    /// <summary>Lists this server at its current address. Call it once at startup.</summary>
    public Task PublishAsync(CancellationToken cancellationToken) =>
        SyncAsync(listed => ServerAddresses.With(listed, Self), isForced: true, cancellationToken);

    /// <summary>Keeps the list current until canceled.</summary>
    public async Task RunAsync(CancellationToken cancellationToken)
    {
        while (true)
        {
            await Time.WaitForRoundAsync(Interval, cancellationToken);
            _stuck.Update(store.Members);

            // It would list itself as ready, and judge the others by old state.
            if (pipeline.Context.Staleness.Reason is not null) continue;
            try
            {
                await SyncOnceAsync(cancellationToken);
            }
            catch (Exception exception) when (exception is ApiException or StoreUnavailableException)
            {
                // There is no quorum, which the store reports. The next round tries again.
                continue;
            }
        }
    }

    public Task SyncOnceAsync(CancellationToken cancellationToken) => SyncAsync(
        listed => listed.Exists(one => one.Member == Self.Member && one.IsReady) ? listed
            : ServerAddresses.With(listed, Self),
        isForced: false, cancellationToken);

    /// <param name="isForced">Whether to confirm the state with a quorum even if the local copy is right.</param>
    private async Task SyncAsync(Func<ImmutableList<ListedServer>, ImmutableList<ListedServer>> addSelf, bool isForced,
        CancellationToken cancellationToken)
    {
        if (store.Latest.Find(Key.Resource, Key.Namespace, Key.Name) is not { } record)
        {
            await pipeline.CreateAsync(Key.Resource, Key.Namespace, () => new()
            {
                ["apiVersion"] = "v1",
                ["kind"] = "Endpoints",
                ["metadata"] = new JsonObject { ["name"] = Key.Name, ["namespace"] = Key.Namespace },
                ["subsets"] = ServerAddresses.ToSubsets([Self]),
            }, request(), cancellationToken);
            return;
        }

        var stored = ServerAddresses.Read(StoredObjects.ToDocument(record));
        if (!isForced && Decide(stored).SequenceEqual(stored)) return;
        await pipeline.ChangeAsync(Key, null, request(), existing =>
        {
            var updated = (JsonObject)existing.DeepClone();
            updated["subsets"] = ServerAddresses.ToSubsets(Decide(ServerAddresses.Read(existing)));
            return updated;
        }, cancellationToken);

        ImmutableList<ListedServer> Decide(ImmutableList<ListedServer> listed)
        {
            listed = addSelf(listed);
            return store.Leadership.IsLeader ? ServerAddresses.Reconcile(listed, Members()) : listed;
        }
    }

    private Dictionary<string, bool> Members() => store.Members.ToDictionary(
        member => member.Id.ToString(), member => member.Id == store.Leadership.Self || IsReady(member));

    // The store derives UnreachableSince from its ticks anew at each one, so a step of the clock does not last.
    private bool IsReady(MemberStatus member) =>
        !_stuck.Contains(member.Id) && !(Time.GetUtcNow() - member.UnreachableSince > SilenceMax);
}
