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
    private static readonly ByteString Unbounded = ByteString.CopyFrom(0);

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
        try
        {
            if (!options.CompactsSharedEtcd && await IsSharedAsync())
            {
                options.Logger.LogWarning("not compacting etcd, which may have other users' keys; pass --history 10m "
                    + "to compact theirs too, or --history 0s if something else compacts it");
            }
            else if (await store.ProposeAsync(new Compact(floor), CancellationToken.None)
                is not ProposalOutcome.Committed)
            {
                return;
            }

            // The servers compact their mirrors either way.
            var text = ByteString.CopyFromUtf8(floor.ToString());
            await endpoints.Current.Keys.PutAsync(
                new PutRequest { Key = layout.Compacted, Value = text },
                deadline: EtcdDeadlines.Deadline(options.RequestTimeout));
        }
        catch (RpcException failed)
        {
            options.Logger.LogWarning(
                "failed to compact etcd to revision {Floor}: {Problem}", floor, failed.Status.Detail);
        }
    }

    private async Task<bool> IsSharedAsync() =>
        await MayHaveKeysAsync(Unbounded, layout.First) || await MayHaveKeysAsync(layout.End, Unbounded);

    private async Task<bool> MayHaveKeysAsync(ByteString first, ByteString end)
    {
        try
        {
            var request = new RangeRequest { Key = first, RangeEnd = end, CountOnly = true };
            var deadline = EtcdDeadlines.Deadline(options.RequestTimeout);
            return (await endpoints.Current.Keys.RangeAsync(request, deadline: deadline)).Count > 0;
        }
        catch (RpcException denied) when (denied.StatusCode == StatusCode.PermissionDenied)
        {
            return true;
        }
    }
}
