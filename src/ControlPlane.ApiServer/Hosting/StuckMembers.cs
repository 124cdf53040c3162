using ControlPlane.Replica;

namespace ControlPlane.ApiServer.Hosting;

/// <summary>
/// Finds, on the leader, the members that respond but do not extend their log, as with a full or hung disk. Not
/// thread-safe.
/// </summary>
internal sealed class StuckMembers
{
    private const int RoundsMin = 3;

    private Dictionary<MemberId, (long? MatchIndex, int Rounds)> _members = [];

    public bool Contains(MemberId member) => _members.GetValueOrDefault(member).Rounds >= RoundsMin;

    /// <summary>Counts a round. A member is stuck while it stays below what another had a round ago.</summary>
    public void Update(IReadOnlyList<MemberStatus> members)
    {
        var furthest = _members.Values.Max(known => known.MatchIndex);
        _members = members.ToDictionary(member => member.Id, member =>
        {
            var (before, rounds) = _members.GetValueOrDefault(member.Id);
            var isStuck = member.MatchIndex < furthest && member.MatchIndex == before;
            return (member.MatchIndex, isStuck ? rounds + 1 : 0);
        });
    }
}
