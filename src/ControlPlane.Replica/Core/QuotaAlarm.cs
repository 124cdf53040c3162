using ControlPlane.Store;
using ControlPlane.Store.Commands;

namespace ControlPlane.Replica.Core;

/// <summary>Replicates this member's quota setting, and raises and clears the NOSPACE alarm.</summary>
/// <param name="self">The member that raises the alarm.</param>
/// <param name="quotaBytes">This member's setting. Null keeps the current quota.</param>
internal sealed class QuotaAlarm(MemberId self, long? quotaBytes) : ILeaderTask
{
    private long _rejectionsSeen;

    public Command? Tick(bool isLeading, bool isWaiting, ReplicaState state)
    {
        var rejections = state.SpaceRejections;
        if (!isLeading)
        {
            // Rejections from before this member became leader raise no alarm.
            _rejectionsSeen = rejections;
            return null;
        }

        if (isWaiting) return null;

        var view = state.View;
        if (quotaBytes is { } wanted && wanted != view.QuotaBytes) return new SetQuota(wanted);
        var raised = view.Alarms.FirstOrDefault(alarm => alarm.Kind == AlarmKind.NoSpace);
        // A hysteresis of 10% keeps the alarm from flapping on every write near the limit.
        var hasFreeSpace = view.LiveBytes <= view.QuotaBytes - (view.QuotaBytes / 10);
        if (raised != default) return hasFreeSpace ? new SetAlarm(raised, IsRaised: false) : null;
        var wasRejected = rejections != _rejectionsSeen;
        _rejectionsSeen = rejections;
        return wasRejected && !hasFreeSpace ? new SetAlarm(new Alarm(self.Value, AlarmKind.NoSpace), IsRaised: true)
            : null;
    }
}
