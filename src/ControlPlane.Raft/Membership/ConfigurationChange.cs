namespace ControlPlane.Raft.Membership;

/// <summary>Plans the transition between two configurations.</summary>
/// <remarks>
/// Uses a single step if all majorities overlap, which is cheaper and covers most operations. Otherwise uses a joint
/// configuration, which the leader leaves once it is committed (Raft §6). See ADR 11.
/// </remarks>
internal static class ConfigurationChange
{
    /// <summary>
    /// Returns the first configuration to append in order to reach <paramref name="target"/>, or null if the change is
    /// not allowed.
    /// </summary>
    public static Configuration? FirstStep(Configuration present, Configuration target)
    {
        if (present.IsJoint || !target.IsValidTarget
            || target.Members.Any(member => present.Removed.Contains(member.Id)))
        {
            return null;
        }

        return present.IsOneStepFrom(target) ? target : target with { OutgoingVoters = present.Voters };
    }
}
