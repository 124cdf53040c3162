using System.Diagnostics;
using ControlPlane.Etcd.Protocol;
using ControlPlane.Harness.Histories;
using ControlPlane.Nemesis.Targets;
using ControlPlane.Nemesis.Workloads;
using Google.Protobuf;
using Grpc.Core;

namespace ControlPlane.Nemesis;

/// <summary>
/// Checks convergence after the last fault: every member must recover, agree with the others and serve all acknowledged
/// writes.
/// </summary>
internal sealed class ConvergenceCheck(Members members, Group group, Journal journal)
{
    private const int FinalReader = 1000;
    private static readonly TimeSpan ConvergeTimeout = TimeSpan.FromSeconds(90);
    private static readonly TimeSpan CallTimeout = TimeSpan.FromSeconds(5);
    private const int ReconnectCount = 3;

    /// <summary>
    /// Waits until every member serves linearizable reads and has applied a final write. Each wait has a deadline and
    /// reports what it waited for.
    /// </summary>
    /// <returns>The revision of that write, and of the preceding one, which the list watchers see.</returns>
    /// <exception cref="GuaranteeViolationException">The cluster did not converge.</exception>
    public async Task<(long Last, long LastOfLists)> ConvergeAsync()
    {
        var clock = Stopwatch.StartNew();
        var lists = await UntilAsync(clock, "a last element", () => WriteLastAsync(Caller.ListPrefix + "end"));
        await UntilAsync(clock, "a last write beside transactions", () => WriteLastAsync(BatchWriter.Prefix + "end"));
        var revision = await UntilAsync(clock, "a last write", () => WriteLastAsync(Caller.Prefix + "z"));
        foreach (var member in group.Members)
        {
            await UntilAsync(clock, $"a read at {Layout.NameOf(member)}", async () => (await group.Clients[member]
                .RangeAsync(Caller.Prefix + "z", DateTime.UtcNow + CallTimeout)).Count == 1 ? revision : null);
        }

        group.Log($"converged {clock.Elapsed.TotalSeconds:0.0} s after the last fault, revision {revision}");
        return (revision, lists);
    }

    /// <summary>
    /// Checks, on an idle store, that a watcher that reconnects several times always receives the last write.
    /// </summary>
    /// <param name="revision">The revision of the last write.</param>
    /// <returns>The violations.</returns>
    public async Task<IReadOnlyList<string>> CheckReconnectingWatchAsync(long revision)
    {
        var broken = new List<string>();
        foreach (var member in group.Members)
        {
            for (var time = 1; time <= ReconnectCount; time++)
            {
                if (await ReceivesEventAsync(group.Clients[member], revision)) continue;
                broken.Add($"{Layout.NameOf(member)} sent nothing to a client that reconnected to the idle store, "
                    + $"time {time}, and asked for revision {revision}");
                break;
            }
        }

        return broken;
    }

    private static async Task<bool> ReceivesEventAsync(MemberClient member, long revision)
    {
        using var timeout = new CancellationTokenSource(CallTimeout);
        try
        {
            using var call = member.Watches.Watch(cancellationToken: timeout.Token);
            var create = new WatchCreateRequest
            {
                Key = ByteString.CopyFromUtf8(Caller.Prefix),
                RangeEnd = MemberClient.EndOf(Caller.Prefix),
                StartRevision = revision,
            };
            await call.RequestStream.WriteAsync(new WatchRequest { CreateRequest = create }, timeout.Token);
            while (await call.ResponseStream.MoveNext(timeout.Token))
            {
                // A member that caught up by snapshot may lack the earlier changes, and reports a compaction instead.
                if (call.ResponseStream.Current is { Events.Count: > 0 } or { CompactRevision: > 0 }) return true;
            }
        }
        catch (Exception silent) when (silent is RpcException or OperationCanceledException)
        {
            return false;
        }

        return false;
    }

    /// <summary>Reads the contents of these members as the final calls of the history.</summary>
    public async Task<List<Call>> ReadAllAsync(IEnumerable<int> readers)
    {
        var lists = journal.Calls.SelectMany(calls => calls).GroupBy(call => call.Key).Select(key => (key.Key,
            IsList: key.Any(call => call.Request is Request.Append || call.Outcome is Outcome.Listed))).ToList();
        var calls = new List<Call>();
        foreach (var member in readers)
        {
            var invoked = journal.Now;
            RangeResponse? range = null;
            await UntilAsync(Stopwatch.StartNew(), $"all keys from {Layout.NameOf(member)}", async () =>
            {
                invoked = journal.Now;
                range = await group.Clients[member]
                    .RangeAsync(Caller.Prefix, DateTime.UtcNow + TimeSpan.FromSeconds(30));
                return range.Header.Revision;
            });
            var returned = journal.Now;
            var registers = range!.Kvs.ToDictionary(pair => pair.Key.ToStringUtf8(), pair => pair.Value.ToStringUtf8());
            var elements = range.Kvs.Select(pair => (Key: pair.Key.ToStringUtf8(), pair.ModRevision,
                Value: pair.Value.ToStringUtf8())).ToLookup(pair => pair.Key[..(pair.Key.LastIndexOf('/') + 1)]);
            foreach (var (key, isList) in lists)
            {
                Outcome outcome = isList
                    ? new Outcome.Listed(
                        [.. elements[key].OrderBy(pair => pair.ModRevision).Select(pair => pair.Value)])
                    : new Outcome.Found(registers.GetValueOrDefault(key));
                calls.Add(new(FinalReader + member, key, new Request.Read(), invoked, returned, outcome));
            }
        }

        return calls;
    }

    /// <summary>
    /// Returns null if all members have the same hash at the revision, and otherwise each member's response.
    /// </summary>
    public async Task<string?> CompareHashesAsync(long revision)
    {
        var clock = Stopwatch.StartNew();
        var reported = "";
        while (clock.Elapsed < CallTimeout)
        {
            var responses = await Task.WhenAll(
                group.Members.Select(async member => (member, hash: await HashAsync(member, revision))));
            reported = string.Join(
                ", ", responses.Select(response => $"{Layout.NameOf(response.member)}: {response.hash}"));
            if (responses.Select(response => response.hash).Distinct().Count() == 1 && responses[0].hash is not null)
            {
                return null;
            }

            await Task.Delay(200); // A compaction may not have reached every member.
        }

        return $"the members' states differ at revision {revision}: {reported}";
    }

    private async Task<long?> WriteLastAsync(string key)
    {
        // Not every target forwards writes to its leader.
        foreach (var member in group.Members)
        {
            var response = await group.Clients[member].WriteAsync(key, "end", CallTimeout);
            if (response.Revision is not { } revision) continue;
            journal.Acknowledged.Enqueue((new(revision, key, "end"), journal.Now));
            return revision;
        }

        return null;
    }

    private async Task<string?> HashAsync(int member, long revision)
    {
        try
        {
            var hash = await group.Clients[member].Maintenance.HashKVAsync(
                new HashKVRequest { Revision = revision }, deadline: DateTime.UtcNow + CallTimeout);
            return $"{hash.Hash:x8} (compacted {hash.CompactRevision})";
        }
        catch (RpcException failure)
        {
            return $"{failure.Status.StatusCode} {failure.Status.Detail}";
        }
    }

    private async Task<long> UntilAsync(Stopwatch clock, string what, Func<Task<long?>> probe)
    {
        var last = "no answer";
        while (clock.Elapsed < ConvergeTimeout)
        {
            try
            {
                if (await probe() is { } response) return response;
            }
            catch (RpcException failure)
            {
                last = $"{failure.Status.StatusCode} {failure.Status.Detail}";
            }

            await Task.Delay(100);
        }

        var state = string.Join('\n', group.Members.Select(member => $"  {Layout.NameOf(member)} "
            + $"{(members.IsRunning(member) ? "runs" : "does not run")}\n{members.LastLines(member)}"));
        throw new GuaranteeViolationException($"did not converge in {ConvergeTimeout.TotalSeconds} s after the last "
            + $"fault, waiting for {what} ({last})\n{state}");
    }
}
