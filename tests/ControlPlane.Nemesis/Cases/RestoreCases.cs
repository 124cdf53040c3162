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
    private static readonly TimeSpan WatchTimeout = TimeSpan.FromSeconds(20);

    public static IEnumerable<Case> All =>
    [
        new("restore", "a client that resumes its watch after a restore is forced to relist, at "
            + "every member", 3, false, RestoreAsync)
        {
            LosesWrites = true,
        },
    ];

    private static async Task RestoreAsync(CaseContext stage)
    {
        if (stage.Members.Target.StoreDirectory is not { } store)
        {
            stage.Log("skipped: this target does not support `snapshot restore`");
            return;
        }

        var members = stage.Run.Group.Members;
        var layout = stage.Members.Layout;
        var clients = stage.Run.Group.Clients;
        await stage.FillAsync(1000);
        var backup = layout.Scratch["backup.snap"];
        await clients[0].SaveAsync(backup);
        await stage.FillAsync(1000);
        var seen = (await clients[0].RangeAsync("f/", DateTime.UtcNow + WatchTimeout)).Header.Revision;
        await stage.KillAsync([.. members]);
        var peers = PeerAddress.ParseList(layout.PeerList(members));
        foreach (var member in members)
        {
            var directory = Path.Combine(layout.DirectoryOf(member), store);
            Directory.Delete(directory, recursive: true);
            RestorePlan.Of(backup, CaseContext.NameOf(member), peers, "").Execute(directory);
        }

        stage.Log($"restored; clients have seen revision {seen}");
        stage.Start([.. members]);
        await stage.LeaderAsync();
        foreach (var member in members)
        {
            var reported = await ResumeAsync(clients[member], seen + 1);
            stage.Log($"{CaseContext.NameOf(member)} responds to a watch from revision {seen + 1}: {reported}");
            if (!reported.StartsWith("compacted", StringComparison.Ordinal))
            {
                throw new GuaranteeViolationException(
                    $"{CaseContext.NameOf(member)} leaves a client from before the restore waiting: {reported}");
            }
        }
    }

    private static async Task<string> ResumeAsync(MemberClient member, long revision)
    {
        var last = "no answer";
        for (var clock = Stopwatch.StartNew(); clock.Elapsed < WatchTimeout;)
        {
            using var timeout = new CancellationTokenSource(WatchTimeout / 4);
            try
            {
                using var call = member.Watches.Watch(cancellationToken: timeout.Token);
                var create = new WatchCreateRequest
                {
                    Key = ByteString.CopyFromUtf8("f/"),
                    RangeEnd = MemberClient.EndOf("f/"),
                    StartRevision = revision,
                };
                await call.RequestStream.WriteAsync(new WatchRequest { CreateRequest = create }, timeout.Token);
                while (await call.ResponseStream.MoveNext(timeout.Token))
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
                if (!timeout.IsCancellationRequested) last = failure.Message;
            }
        }

        return last;
    }
}
