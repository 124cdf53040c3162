using ControlPlane.Etcd.Protocol;
using ControlPlane.Replica;
using ControlPlane.Store;
using ControlPlane.Store.Commands;
using Google.Protobuf;
using Grpc.Core;
using Microsoft.Extensions.Logging;

namespace ControlPlane.Etcd.Client;

/// <summary>
/// Periodically compacts etcd on the leader, and publishes the compaction revision to the other servers.
/// </summary>
internal sealed class EtcdCompactor(
    EtcdEndpoints endpoints, KeyLayout layout, EtcdStore store, EtcdStoreOptions options)
{
    /// <summary>Runs until canceled.</summary>
    /// <param name="history">The minimum retention. History is kept at most 1.5 times as long.</param>
    public async Task RunAsync(TimeSpan history, CancellationToken cancellationToken)
    {
        using var timer = new PeriodicTimer(history / 2, options.TimeProvider);
        var oneTickAgo = Revision.Zero;
        var twoTicksAgo = Revision.Zero;
        try
        {
            while (await timer.WaitForNextTickAsync(cancellationToken))
            {
                var now = store.Latest.Revision;
                if (store.Leadership is { IsLeader: true, IsReady: true } && twoTicksAgo > store.Latest.CompactionFloor)
                {
                    await CompactAsync(twoTicksAgo);
                }

                twoTicksAgo = oneTickAgo;
                oneTickAgo = now;
            }
        }
        catch (OperationCanceledException)
        {
            return;
        }
    }

    private async Task CompactAsync(Revision floor)
    {
        if (await store.ProposeAsync(new Compact(floor), CancellationToken.None) is not ProposalOutcome.Committed)
        {
            return;
        }

        try
        {
            var text = ByteString.CopyFromUtf8(floor.ToString());
            await endpoints.Current.Keys.PutAsync(
                new PutRequest { Key = layout.Compacted, Value = text },
                deadline: EtcdDeadlines.Deadline(options.RequestTimeout));
        }
        catch (RpcException failed)
        {
            options.Logger.LogWarning(
                "failed to publish compaction revision {Floor} to the other servers: {Problem}", floor,
                failed.Status.Detail);
        }
    }
}
