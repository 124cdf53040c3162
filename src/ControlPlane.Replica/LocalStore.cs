using ControlPlane.Store;
using ControlPlane.Store.Commands;
using ControlPlane.Store.States;

namespace ControlPlane.Replica;

/// <summary>
/// An in-memory, single-member store that applies each proposal immediately. For tests and tools that need no
/// durability.
/// </summary>
public sealed class LocalStore : IReplicatedStore, IVersionedStore
{
    private static readonly MemberId Self = new(1);

    private readonly Lock _writer = new();
    private readonly StoreState _state;
    private readonly Published<StoreView> _view;
    private readonly Published<Leadership> _leadership = new(new Leadership(Self, Self, Term: 1, IsReady: true));

    /// <summary>Creates an empty store.</summary>
    public LocalStore()
        : this(new StoreState())
    {
    }

    /// <param name="state">The initial state. The store takes ownership of it.</param>
    public LocalStore(StoreState state)
    {
        _state = state;
        _state.CountOverhead();
        _view = new Published<StoreView>(state.View);
    }

    public int VersionFloor { get; set; } = VersionLevel.Current;

    /// <summary>Has no effect, because no other binary can open this store.</summary>
    public Func<int> AllowedLevel { get; set; } = () => VersionLevel.Current;

    public StoreView Latest => _view.Value;

    /// <summary>Set it to simulate an election.</summary>
    public Leadership Leadership
    {
        get => _leadership.Value;
        set => _leadership.Publish(value);
    }

    public IReadOnlyList<MemberStatus> Members { get; } = [
        new MemberStatus(Self, "local", "127.0.0.1:0", MemberRole.Leader, MatchIndex: null)
        {
            VersionLevel = VersionLevel.Current,
        }];

    public ValueTask<StoreView> ReadAsync(CancellationToken cancellationToken)
    {
        cancellationToken.ThrowIfCancellationRequested();
        return ValueTask.FromResult(Latest);
    }

    public Task<ProposalOutcome> ProposeAsync(Command command, CancellationToken cancellationToken)
    {
        cancellationToken.ThrowIfCancellationRequested();
        lock (_writer)
        {
            var result = _state.Apply(command);
            if (!ReferenceEquals(_state.View, _view.Value)) _view.Publish(_state.View);
            return Task.FromResult<ProposalOutcome>(new ProposalOutcome.Committed(result));
        }
    }

    public Task<ProposalOutcome> ProposeInTermAsync(Command command, long term, CancellationToken cancellationToken) =>
        Leadership is { IsLeader: true } leading && leading.Term == term
            ? ProposeAsync(command, cancellationToken)
            : Task.FromResult<ProposalOutcome>(new ProposalOutcome.Fenced());

    /// <summary>Returns the stored TTL without counting down, because leases do not expire in this store.</summary>
    public TimeSpan? LeaseRemaining(LeaseId lease) =>
        Latest.GetLease(lease) is { } found ? TimeSpan.FromSeconds(found.RemainingSeconds) : null;

    public async ValueTask WaitForChangeAsync(Revision after, CancellationToken cancellationToken) =>
        await _view.WaitAsync(view => view.Revision > after, cancellationToken);

    public ValueTask<Leadership> WaitForLeadershipChangeAsync(Leadership seen, CancellationToken cancellationToken) =>
        _leadership.WaitAsync(leadership => leadership != seen, cancellationToken);
}
