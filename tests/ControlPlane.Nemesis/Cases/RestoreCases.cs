using System.Diagnostics;
using ControlPlane.Etcd.Protocol;
using ControlPlane.Nemesis.Workloads;
using ControlPlane.Replica;
using ControlPlane.Replica.Offline;
using Google.Protobuf;
using Grpc.Core;

namespace ControlPlane.Nemesis.Cases;

/// <summary>Restores the whole cluster from a backup while its clients keep their newer revisions.</summary>
internal static class RestoreCases
{
    private static readonly TimeSpan Patience = TimeSpan.FromSeconds(20);

    public static IEnumerable<Case> All =>
    [
        new("restore", "a client that resumes its watch after a restore is forced to relist, at "
            + "every member", 3, false, RestoreAsync)
        {
            LosesWrites = true,
        },
    ];

    private static async Task RestoreAsync(Stage stage)
    {
        if (stage.Members.Target.StoreFolder is not { } store)
        {
            stage.Note("skipped: this target does not support `snapshot restore`");
            return;
        }

        var (members, layout, clients) = (stage.Run.Group.Members, stage.Members.Layout, stage.Run.Group.Clients);
        await stage.FillAsync(1000);
        var backup = layout.Scratch["backup.snap"];
        await clients[0].SaveAsync(backup);
        await stage.FillAsync(1000);
        var seen = (await clients[0].RangeAsync("f/", DateTime.UtcNow + Patience)).Header.Revision;
        await stage.KillAsync([.. members]);
        var peers = PeerAddress.ParseList(layout.PeerList(members));
        foreach (var member in members)
        {
            var folder = Path.Combine(layout.FolderOf(member), store);
            Directory.Delete(folder, recursive: true);
            RestorePlan.Of(backup, Stage.NameOf(member), peers, "").CarryOut(folder);
        }

        stage.Note($"restored; clients have seen revision {seen}");
        stage.Start([.. members]);
        await stage.LeaderAsync();
        foreach (var member in members)
        {
            var told = await ResumeAsync(clients[member], seen + 1);
            stage.Note($"{Stage.NameOf(member)} responds to a watch from revision {seen + 1}: {told}");
            if (!told.StartsWith("compacted", StringComparison.Ordinal))
            {
                throw new BrokenPromiseException(
                    $"{Stage.NameOf(member)} leaves a client from before the restore waiting: {told}");
            }
        }
    }

    private static async Task<string> ResumeAsync(MemberClient member, long revision)
    {
        var last = "no answer";
        for (var clock = Stopwatch.StartNew(); clock.Elapsed < Patience;)
        {
            using var patience = new CancellationTokenSource(Patience / 4);
            try
            {
                using var call = member.Watches.Watch(cancellationToken: patience.Token);
                var create = new WatchCreateRequest
                {
                    Key = ByteString.CopyFromUtf8("f/"),
                    RangeEnd = MemberClient.EndOf("f/"),
                    StartRevision = revision,
                };
                await call.RequestStream.WriteAsync(new WatchRequest { CreateRequest = create }, patience.Token);
                while (await call.ResponseStream.MoveNext(patience.Token))
                {
                    if (call.ResponseStream.Current.CompactRevision > revision)
                    {
                        return $"compacted, go on from {call.ResponseStream.Current.CompactRevision}";
                    }

                    last = "created, and then nothing";
                }
            }
            catch (Exception failure) when (failure is RpcException or OperationCanceledException)
            {
                if (!patience.IsCancellationRequested) last = failure.Message;
            }
        }

        return last;
    }
}
