using System.Text;
using ControlPlane.Replica;
using ControlPlane.Store;
using ControlPlane.Store.Commands;

namespace ControlPlane.Etcd.Services;

/// <summary>
/// The members' client URLs. Each member publishes its own in the store, in one key with one URL per line.
/// </summary>
internal sealed class ClientUrls(IReplicatedStore store, string peerScheme, TimeProvider time)
{
    private static readonly TimeSpan RetryDelay = TimeSpan.FromSeconds(1);

    /// <summary>The scheme of the peer URLs, which shows etcd clients whether members use TLS.</summary>
    public string PeerScheme => peerScheme;

    /// <summary>This member's URLs. Set once the endpoint is listening.</summary>
    public IReadOnlyList<string> Own { get; set; } = [];

    public IReadOnlyList<string> Of(MemberId member)
    {
        if (member == store.Leadership.Self) return Own;
        return store.Latest.Get(KeyOf(member).Span) is { } record
            ? Encoding.UTF8.GetString(record.Value.Span).Split('\n')
            : [];
    }

    /// <summary>Completes when the store has this member's URLs. Waits indefinitely for a leader.</summary>
    public async Task PublishAsync(CancellationToken cancellationToken)
    {
        var key = KeyOf(store.Leadership.Self);
        var value = Encoding.UTF8.GetBytes(string.Join('\n', Own));
        while (true)
        {
            try
            {
                var present = (await store.ReadAsync(cancellationToken)).Get(key.Span);
                if (present is not null && present.Value.Span.SequenceEqual(value)) return;
                if (await store.ProposeAsync(Transaction.PutIf(key, present?.Modified ?? Revision.Zero, value),
                    cancellationToken) is ProposalOutcome.Committed)
                {
                    continue;
                }
            }
            catch (StoreUnavailableException)
            {
                // There is no leader yet.
            }

            await Task.Delay(RetryDelay, time, cancellationToken);
        }
    }

    // Stored next to the API objects, but the API serves no resource with this name.
    private static ReadOnlyMemory<byte> KeyOf(MemberId member) =>
        Encoding.UTF8.GetBytes($"/registry/controlplane.dev/etcdmembers/{member}");
}
