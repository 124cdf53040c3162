using System.Collections.Concurrent;
using ControlPlane.Etcd.Protocol;
using ControlPlane.Harness.Histories;
using Google.Protobuf;
using Grpc.Core;

namespace ControlPlane.Nemesis.Workloads;

/// <summary>
/// Watches a prefix across all faults, with one or several identical watches on one stream. When the stream closes,
/// each watch resumes at or before its last revision, usually on the same member.
/// </summary>
internal sealed class Watcher(
    string name, string prefix, int watchCount, int home, Func<IReadOnlyList<MemberClient>> members, Random random)
{
    private static readonly TimeSpan RetryAfter = TimeSpan.FromMilliseconds(200);

    // Simulates a restarted client that resumes from an older revision than it had seen.
    private const int RevisionsBackMax = 500;

    // Every watcher receives every change, so store each only once.
    private static readonly ConcurrentDictionary<(long, string), KeyChange> Known = [];

    private readonly WatchState[] _watches = [.. Enumerable.Range(0, watchCount).Select(_ => new WatchState())];

    /// <summary>The latest revision that all of its watches have received.</summary>
    public long Reached => _watches.Min(watch => watch.Reached);

    public int ResumptionCount { get; private set; }

    public int CompactionCount { get; private set; }

    /// <summary>Returns one record per watch. Call only after <see cref="RunAsync"/> has completed.</summary>
    public IEnumerable<WatchRecord> RecordsThrough(long? revision) =>
        _watches.Select((watch, index) => new WatchRecord(
            watchCount == 1 ? name : $"{name}, watch {index} of its stream", prefix, 1, revision, watch.Receipts));

    public async Task RunAsync(CancellationToken stop)
    {
        var isAtHome = true;
        while (!stop.IsCancellationRequested)
        {
            var reachable = members();
            var member = reachable[isAtHome ? home % reachable.Count : random.Next(reachable.Count)];
            try
            {
                await WatchAsync(member, stop);
            }
            catch (Exception ended)
                when (ended is RpcException or OperationCanceledException or InvalidOperationException)
            {
                if (stop.IsCancellationRequested) return;
            }

            isAtHome = random.Next(3) > 0;
            await Task.WhenAny(Task.Delay(RetryAfter, stop));
            foreach (var watch in _watches) watch.Resume(random.Next(4) == 0 ? random.Next(RevisionsBackMax) : 0);
            ResumptionCount++;
        }
    }

    private async Task WatchAsync(MemberClient member, CancellationToken stop)
    {
        using var call = member.Watches.Watch(cancellationToken: stop);
        for (var index = 0; index < _watches.Length; index++)
        {
            var create = new WatchCreateRequest
            {
                Key = ByteString.CopyFromUtf8(prefix),
                RangeEnd = MemberClient.EndOf(prefix),
                StartRevision = _watches[index].Next,
                ProgressNotify = true,
                WatchId = index + 1,
            };
            await call.RequestStream.WriteAsync(new WatchRequest { CreateRequest = create }, stop);
        }

        while (await call.ResponseStream.MoveNext(stop))
        {
            var response = call.ResponseStream.Current;
            if (response.WatchId < 1 || response.WatchId > _watches.Length) return;
            var watch = _watches[response.WatchId - 1];
            if (response.Canceled)
            {
                if (response.CompactRevision > 0)
                {
                    CompactionCount++;
                    watch.Skip(response.CompactRevision);
                }

                return;
            }

            if (response.Events.Count > 0) watch.Receive(response.Events);
            else if (!response.Created && response.Header.Revision >= watch.Next)
            {
                watch.Receipts.Add(new Receipt.Progress(response.Header.Revision));
            }
        }
    }

    /// <summary>The position and history of one watch.</summary>
    private sealed class WatchState
    {
        private long _reached;

        public List<Receipt> Receipts { get; } = [];

        /// <summary>The start revision for the next time that the watch is created.</summary>
        public long Next { get; private set; } = 1;

        public long Reached => Interlocked.Read(ref _reached);

        public void Resume(int revisionsBack)
        {
            Next = Math.Max(1, Next - revisionsBack);
            Receipts.Add(new Receipt.Resumed(Next));
        }

        public void Receive(IEnumerable<Event> events)
        {
            foreach (var happened in events)
            {
                var key = happened.Kv.Key.ToStringUtf8();
                var change = new KeyChange(happened.Kv.ModRevision,
                    key, happened.Type == Event.Types.EventType.Put ? happened.Kv.Value.ToStringUtf8() : null);
                var known = Known.GetOrAdd((change.Revision, key), change);
                Receipts.Add(new Receipt.Changed(known == change ? known : change));
                Next = change.Revision + 1;
                Interlocked.Exchange(ref _reached, Math.Max(_reached, change.Revision));
            }
        }

        public void Skip(long floor)
        {
            Receipts.Add(new Receipt.Compacted(floor));
            Next = floor;
        }
    }
}
