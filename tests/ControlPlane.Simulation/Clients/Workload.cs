using System.Text;
using ControlPlane.Harness.Histories;
using ControlPlane.Replica;
using ControlPlane.Replica.Codecs;
using ControlPlane.Replica.Core;
using ControlPlane.Simulation.Checking;
using ControlPlane.Simulation.Clusters;
using ControlPlane.Store;
using ControlPlane.Store.Commands;
using ControlPlane.Store.States;

namespace ControlPlane.Simulation.Clients;

/// <summary>All clients, and the checks on their results.</summary>
internal sealed class Workload
{
    private const string LastKey = "last";

    private readonly SimulatedCluster _cluster;
    private readonly List<Client> _clients = [];
    private readonly List<LeaseHolder> _holders = [];
    private readonly Operator _operator;
    private readonly List<Call> _history = [];

    // Each of these writes has its own key, whose final record shows whether it was applied zero, one or two times.
    private readonly List<UniqueWrite> _writes = [];
    private readonly Dictionary<SimulatedMember, UniqueWrite> _lastPuts = [];
    private readonly Dictionary<SimulatedProcess, List<Action>> _waiting = [];
    private int _readCount;

    public Workload(SimulatedCluster cluster)
    {
        _cluster = cluster;
        _operator = new Operator(cluster, this);
        for (var number = 0; number < cluster.Plan.ClientCount; number++)
        {
            _clients.Add(new Client(cluster, this, number));
        }

        for (var number = 0; number < cluster.Plan.LeaseHolderCount; number++)
        {
            _holders.Add(new LeaseHolder(cluster, this, number + 1));
        }
    }

    public bool IsStopped { get; private set; }

    /// <summary>The highest revision that any completed operation has returned.</summary>
    public Revision Seen { get; private set; }

    /// <summary>
    /// Returns true once every member has acknowledged a write after the faults stopped. Retries other outcomes,
    /// because a member cannot report results that it learned from a snapshot.
    /// </summary>
    public bool AreLastPutsCommitted()
    {
        foreach (var member in _cluster.Group)
        {
            if (!_lastPuts.TryGetValue(member, out var put) || put.Outcome is not (null or ProposalOutcome.Committed))
            {
                _lastPuts[member] = Write(member);
            }
        }

        return _cluster.Group is { Count: > 0 } group
            && group.All(member => _lastPuts[member].Outcome is ProposalOutcome.Committed);
    }

    public bool AreLeasesOver => _holders.All(holder => holder.IsOver);

    public void Start()
    {
        foreach (var client in _clients) client.Start();
        foreach (var holder in _holders) holder.Start();
        if (_cluster.Plan.HasMembershipChanges) _operator.Start();
        WriteSometimes();
        CompactSometimes();
    }

    public void Stop() => IsStopped = true;

    public void ChangeAt(SimulatedMember member) => _operator.ChangeAt(member);

    /// <summary>Fails the pending calls of a process that has exited.</summary>
    public void OnProcessExited(SimulatedProcess process)
    {
        if (!_waiting.Remove(process, out var waiting)) return;
        foreach (var lost in waiting) lost();
    }

    /// <summary>
    /// Proposes on a member. The callback is called once, with the outcome or with null if the connection was lost.
    /// </summary>
    /// <returns>False if the member is down and nothing was proposed.</returns>
    public bool TryPropose(SimulatedMember member, Command command, Action<ProposalOutcome?> complete)
    {
        if (member.Running is not { } process) return false;
        var call = Open(process, () => complete(null));
        member.Post(new ReplicaInput.Propose(CommandCodec.Encode(command), outcome =>
        {
            Guarantee.That(process.IsAlive, "a dead process must not respond to clients");
            Guarantee.That(call.TryEnd(), "each call completes once");
            complete(outcome);
        }));
        return true;
    }

    /// <summary>
    /// Performs a linearizable read on a member. The callback gets null if it failed or the connection was lost.
    /// </summary>
    public bool TryRead(SimulatedMember member, Action<StoreView?> complete)
    {
        if (member.Running is not { } process) return false;
        var seen = Seen;
        var call = Open(process, () => complete(null));
        member.Post(new ReplicaInput.Read(view =>
        {
            Guarantee.That(call.TryEnd(), "each call completes once");
            if (view is not null) Check(member, view, seen);
            complete(view);
        }));
        return true;
    }

    public void Record(Call call) => _history.Add(call);

    /// <summary>
    /// Checks that an operation's revision is not older than that of any operation completed before it started. With
    /// equal states at equal revisions, this verifies linearizability of the whole store online.
    /// </summary>
    public void Completed(string operation, Revision revision, Revision seenAtStart, bool isWrite)
    {
        Guarantee.That(isWrite ? revision > seenAtStart : revision >= seenAtStart, (operation, revision, seenAtStart),
            static it =>
                $"linearizable: {it.operation} ended at revision {it.revision}, but {it.seenAtStart} was seen " +
                "before it began");
        if (revision > Seen) Seen = revision;
    }

    /// <summary>Checks all outcomes against the final converged state.</summary>
    public void CheckOutcomes(StoreView view)
    {
        // Calls that are pending on a removed member never complete.
        foreach (var lost in _waiting.Values.SelectMany(static waiting => waiting).ToList()) lost();
        foreach (var write in _writes)
        {
            var record = view.Get(write.Key);
            switch (write.Outcome)
            {
                case ProposalOutcome.Committed(TransactionResult result):
                    Guarantee.That(
                        record is not null, write, static w => $"acknowledged writes survive: {w.Name} is gone");
                    Guarantee.That(
                        record!.Modified == result.Revision, write,
                        static w => $"acknowledged writes keep their revision: {w.Name}");
                    break;
                case ProposalOutcome.NotLeader or ProposalOutcome.Rejected:
                    Guarantee.That(
                        record is null, write,
                        static w => $"rejected writes never apply: {w.Name} is there after {w.Outcome}");
                    break;
            }

            Guarantee.That(record is null or { Version: 1 }, write, static w => $"a write is applied once: {w.Name}");
        }

        var now = _cluster.Schedule.Now;
        foreach (var key in _history.Select(call => call.Key).Distinct().Order(StringComparer.Ordinal).ToList())
        {
            // Add the final state as one more read, which the acknowledged writes must explain.
            var value = Values.TokenOf(view.Get(Encoding.UTF8.GetBytes(key)));
            Outcome outcome = Values.IsList(key)
                ? new Outcome.Listed(Values.ElementsOf(value))
                : new Outcome.Found(value);
            _history.Add(new Call(-1, key, new Request.Read(), now, now + 1, outcome));
        }

        var verdict = LinearizabilityChecker.Check(_history);
        Guarantee.That(verdict is Verdict.Linearizable, $"the history is linearizable: {verdict}");
    }

    public string Describe() =>
        $"{_writes.Count} single writes ({_writes.Count(write => write.Outcome is ProposalOutcome.Committed)} " +
        $"acknowledged), {_readCount} reads, "
        + $"{_history.Count} calls in the history ({_history.Count(call => call.Outcome is Outcome.Unknown)} " +
        $"unknown), {_holders.Sum(holder => holder.RenewalCount)} renewals, {_operator.ChangeCount} changes of the " +
        "group";

    public string DescribeLastPuts() =>
        string.Join(", ", _lastPuts.Values.Select(put => $"{put.Name}: {put.Outcome?.ToString() ?? "open"}"));

    private void Check(SimulatedMember member, StoreView view, Revision seen)
    {
        _readCount++;
        Completed("a read", view.Revision, seen, isWrite: false);
        _cluster.Checkers.States.RequireHash(member, view);
        if (_cluster.Random.NextBool(0.1)
            && view.At(new Revision(Math.Max(0, view.Revision.Value - _cluster.Random.Below(12)))) is { } earlier)
        {
            _cluster.Checkers.States.RequireHash(member, earlier);
        }

        // A write's two keys are both present or both absent.
        if (view.Get(Encoding.UTF8.GetBytes(LastKey)) is { } last)
        {
            Guarantee.That(view.Get(last.Value.Span) is not null, "a transaction is atomic");
        }
    }

    /// <summary>Reads from one member while writing to others for a few seconds, to expose stale reads.</summary>
    public void Probe(SimulatedMember member)
    {
        const int rounds = 12;
        for (var round = 0; round < rounds; round++)
        {
            _cluster.Schedule.After(_cluster.Random.Between(0, 3_500_000), () =>
            {
                if (IsStopped) return;
                // Entries that it accepts without followers are truncated later.
                if (_cluster.Random.NextBool(0.4)) TryRead(member, static _ => { });
                else Write(_cluster.Random.NextBool(0.5) ? member : _cluster.Random.Pick(_cluster.Members));
            });
        }
    }

    public void Load(long microseconds)
    {
        const int writes = 60;
        for (var write = 0; write < writes; write++)
        {
            _cluster.Schedule.After(_cluster.Random.Between(0, microseconds), () =>
            {
                if (!IsStopped) Write(_cluster.Random.Pick(_cluster.Members), paddingBytes: 1_000);
            });
        }
    }

    private void WriteSometimes() => _cluster.Schedule.After(_cluster.Random.Between(20_000, 400_000), () =>
    {
        if (IsStopped) return;
        Write(_cluster.Random.Pick(_cluster.Members));
        WriteSometimes();
    });

    private void CompactSometimes() => _cluster.Schedule.After(_cluster.Random.Between(500_000, 6_000_000), () =>
    {
        if (IsStopped) return;
        var floor = new Revision(Math.Max(0, Seen.Value - _cluster.Random.Below(30)));
        TryPropose(_cluster.Random.Pick(_cluster.Members), new Compact(floor), static _ => { });
        CompactSometimes();
    });

    private UniqueWrite Write(SimulatedMember member, int paddingBytes = 0)
    {
        var write = new UniqueWrite($"w{_writes.Count}");
        _writes.Add(write);
        var seen = Seen;
        // Occasionally write more keys in one revision than a watcher reads at once.
        var others = _cluster.Random.NextBool(0.2) ? _cluster.Random.Below(12) : 0;
        Transaction transaction = new(
            [],
            [
                new Operation.Put(write.Key, write.Key, LeaseId.None),
                new Operation.Put(Encoding.UTF8.GetBytes(LastKey), write.Key, LeaseId.None),
                .. Enumerable.Range(0, others)
                    .Select(
                        number => new Operation.Put(Encoding.UTF8.GetBytes($"wide{number}"), write.Key, LeaseId.None)),
                .. paddingBytes == 0
                    ? Array.Empty<Operation>()
                    : [new Operation.Put("load"u8.ToArray(), new byte[paddingBytes], LeaseId.None)],
            ],
            []);
        var isProposed = TryPropose(member, transaction, outcome =>
        {
            write.Outcome = outcome ?? new ProposalOutcome.Unknown("the connection was lost");
            if (outcome is ProposalOutcome.Committed(TransactionResult result))
            {
                Completed("a put", result.Revision, seen, isWrite: true);
            }
        });
        if (!isProposed) write.Outcome = new ProposalOutcome.NotLeader(null);
        return write;
    }

    private PendingCall Open(SimulatedProcess process, Action lost)
    {
        var call = new PendingCall();
        if (!_waiting.TryGetValue(process, out var waiting)) _waiting.Add(process, waiting = []);
        // Remove completed calls periodically, so that the list stays proportional to the pending ones.
        if (waiting.Count > 256) waiting.RemoveAll(static ended => ((PendingCall)ended.Target!).HasEnded);
        call.Lost = lost;
        waiting.Add(call.Lose);
        return call;
    }

    private sealed class UniqueWrite(string name)
    {
        public string Name { get; } = name;

        public byte[] Key { get; } = Encoding.UTF8.GetBytes(name);

        public ProposalOutcome? Outcome { get; set; }
    }

    private sealed class PendingCall
    {
        public bool HasEnded { get; private set; }

        public Action Lost { get; set; } = static () => { };

        public bool TryEnd()
        {
            if (HasEnded) return false;
            HasEnded = true;
            return true;
        }

        public void Lose()
        {
            if (TryEnd()) Lost();
        }
    }
}
