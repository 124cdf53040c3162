namespace ControlPlane.Nemesis.Network;

/// <summary>Selects links by their endpoints.</summary>
internal readonly record struct MemberPairs(MemberNetwork Network, IReadOnlyList<int> Members)
{
    /// <summary>Applies an action to all links to and from one member.</summary>
    public void Around(int member, Action<Link> act) => Across([member], act);

    /// <summary>Applies an action to all links between one side and the other members, in both directions.</summary>
    public void Across(IReadOnlyList<int> oneSide, Action<Link> act)
    {
        foreach (var inside in oneSide)
        {
            foreach (var outside in Members.Except(oneSide))
            {
                act(Network.From(inside, outside));
                act(Network.From(outside, inside));
            }
        }
    }
}
