using ControlPlane.Api.Kinds.DatabaseServers;
using ControlPlane.Api.Kinds.PersistentVolumeClaims;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Kinds.StatefulSets;
using ControlPlane.Api.Kinds.VolumeCopies;
using ControlPlane.Api.Views;

namespace ControlPlane.Databases.Planning;

/// <summary>Derives the phase, the message and the conditions of a DatabaseServer. Pure.</summary>
/// <param name="status">With the operation after the current step.</param>
internal sealed class ServerReport(DatabaseWorld world, DatabaseServerStatus status)
{
    private const int PodsShownMax = 5;

    private const string Uncovered = "the loss of a host is not covered until a standby is synchronous";

    /// <summary>Why one of <see cref="ServerSteps"/> has failed, or null.</summary>
    public required string? Rejection { get; init; }

    /// <summary>Whether the archive lacks the newest commits.</summary>
    public required bool IsUnarchived { get; init; }

    /// <summary>Whether no operation has begun for the spec's settings yet.</summary>
    public required bool HasNewSettings { get; init; }

    public required bool HasNewRequest { get; init; }

    private bool IsReplicated => world.IsFirstAMember || world.SharedHistory is not null;

    private List<string> Members => IsReplicated ? [.. DatabaseMembers.All] : [DatabaseMembers.First];

    private bool IsInFirstCopy => PatroniSteps.IsInFirstCopy(world);

    private bool AcceptsWrites => !IsReplicated ? world.Primary is not null
        : DatabaseMembers.AcceptWrites([.. Members.Select(world.PodOf).OfType<Pod>()], IsInFirstCopy);

    private bool IsApplying =>
        status.Operation is { } running && DatabaseAction.AppliesSettings(running.Request.Action);

    // Until it restarts something, the cause of the last attempt still holds.
    private bool IsRetrying => IsApplying
        && status is { Version: not null, SettingsFailure: not null, Operation.HasRestarted: null };

    // What is tried again is a present cause. Any other failure of the settings may be long past.
    private string? PresentFailure => (status.RetryTime is not null || IsRetrying ? status.SettingsFailure : null)
        ?? status.RepairFailure ?? Rejection;

    public DatabaseServerStatus ToStatus()
    {
        var phase = Phase();
        var message = Message();
        if (IsInFirstCopy) message = message is null ? Uncovered : $"{Uncovered}; {message}";
        var isReady = phase is DatabasePhase.Ready or DatabasePhase.Degraded;
        Condition?[] conditions =
        [
            NewCondition(DatabaseCondition.Ready, isReady, phase, message ?? "it accepts writes"),
            Serving(), Applied(), RequestSucceeded(), Recoverable(),
        ];
        var isLabeled = world.Claims.Any(claim => DatabaseWorld.IsLabeledWithVersion(claim) && !claim.IsTerminating());
        return status with
        {
            ObservedGeneration = world.Server!.Metadata.Generation,
            Phase = phase,
            Message = message,
            Version = isLabeled ? world.DataVersion : status.Version,
            Primary = world.Primary is { } primary ? world.PodNameOf(primary) : null,
            Members = Members.Count,
            ReadyMembers = DatabaseMembers.All.Count(world.IsUp),
            LastBackupTime = Backups().Where(one => one.Status.Phase == VolumeCopyPhase.Succeeded)
                .Max(one => (DateTimeOffset?)one.Metadata.CreationTimestamp),
            Conditions = conditions.OfType<Condition>().Aggregate(status.Conditions, (all, one) => all.Set(one)),
        };
    }

    private string Phase()
    {
        var isRunning = status.Operation is { Request.Action: not DatabaseAction.Repair } && !IsRetrying;
        var isUnverified = status is { RepairTime: not null, RepairFailure: null } && AcceptsWrites;
        if (isRunning || isUnverified || HasNewSettings || HasNewRequest)
        {
            return status.Version is null ? DatabasePhase.Creating : DatabasePhase.Updating;
        }

        if (PresentFailure is not null) return DatabasePhase.Blocked;
        if (status.SettingsFailure is not null && (AcceptsWrites || status.Version is null))
        {
            return DatabasePhase.Blocked;
        }

        if (!AcceptsWrites) return DatabasePhase.Down;
        return MemberProblem() is null ? DatabasePhase.Ready : DatabasePhase.Degraded;
    }

    private string? Message()
    {
        if (!IsRetrying && status.Operation?.WaitingFor is { } wait) return $"waiting for {wait}";
        if (PresentFailure is { } present) return present;
        if (status.SettingsFailure is not { } past) return MemberProblem() ?? Warning();
        return status.Version is not null && MemberProblem() is { } problem
            ? $"{problem}. Earlier, the settings have failed: {past}" : past;
    }

    private string? MemberProblem()
    {
        foreach (var member in Members)
        {
            var name = $"pod/{world.PodNameOf(member)}";
            var pod = world.PodOf(member);
            if (pod is { IsBound: false } && pod.Status.Conditions.Find("PodScheduled")?.Message is { } cause)
            {
                return $"{name} is not scheduled: {cause}";
            }

            if (!world.IsUp(member)) return $"{name} is not ready";
            if (DatabaseMembers.FaultOf(pod!.Metadata) is { } fault) return $"{name} cannot commit: {fault}";
        }

        return world.Primary is null ? "there is no primary" : null;
    }

    private string? Warning()
    {
        if (ReaderSteps.StalePodsOf(world) is [_, ..] stale)
        {
            var rest = stale.Count > PodsShownMax ? $" and {stale.Count - PodsShownMax} more" : "";
            return $"restart what has the replaced password: {string.Join(", ", stale.Take(PodsShownMax))}{rest}";
        }

        if (ReaderSteps.StaleAppsOf(world) is [_, ..] apps)
        {
            return $"deploy the apps that have the replaced password: {string.Join(", ", apps)}";
        }

        if (LastBackupFailure() is { } failure) return failure;
        if (IsUnarchived) return "the archive lacks the newest commits; see `controlplane get events`";
        return world.ClaimOf(DatabaseMembers.First) is { } claim ? world.Database.SizeProblemOf(claim) : null;
    }

    private Condition Serving()
    {
        const string Type = DatabaseCondition.Serving;
        if (!AcceptsWrites) return NewCondition(Type, false, DatabasePhase.Down, MemberProblem() ?? "it is starting");
        return IsInFirstCopy ? NewCondition(Type, true, DatabaseCondition.Alone, Uncovered)
            : NewCondition(Type, true, "AcceptsWrites", "it accepts writes");
    }

    private Condition Applied()
    {
        var isPending = HasNewSettings || (IsApplying && !IsRetrying);
        return OutcomeOf(DatabaseCondition.Applied, "the change of the settings", isPending, status.SettingsFailure);
    }

    /// <returns>Null before the first request.</returns>
    private Condition? RequestSucceeded()
    {
        var running = status.Operation is { Request.Token: not null } own ? own.Request : null;
        var pending = HasNewRequest ? world.Server!.Spec.Request : running;
        if ((pending ?? status.LastOperation?.Request) is not { } request) return null;
        var subject = $"{request.Action} {request.Token}";
        var failure = status.LastOperation?.Failure;
        return OutcomeOf(DatabaseCondition.RequestSucceeded, subject, pending is not null, failure);
    }

    private Condition Recoverable()
    {
        if (world.Database.BackupSchedule is null) return Not("BackupsOff", "spec.backup is never");
        if (LastBackupFailure() is { } failure) return Not("BackupFailed", failure);
        if (!Backups().Any(one => one.Status.Phase == VolumeCopyPhase.Succeeded))
        {
            return Not("NoBackup", "its claim has no backup yet");
        }

        if (IsUnarchived) return Not("ArchiveIncomplete", "the archive lacks the newest commits");
        return NewCondition(DatabaseCondition.Recoverable, true, "BackedUp", "its last backup has succeeded");

        Condition Not(string reason, string message) =>
            NewCondition(DatabaseCondition.Recoverable, false, reason, message);
    }

    private Condition OutcomeOf(string type, string subject, bool isPending, string? failure)
    {
        if (isPending) return NewCondition(type, false, DatabaseCondition.InProgress, $"{subject} is under way");
        return failure is null ? NewCondition(type, true, DatabaseCondition.Succeeded, $"{subject} has succeeded")
            : NewCondition(type, false, DatabaseCondition.Failed, failure);
    }

    private Condition NewCondition(string type, bool isTrue, string reason, string message) => new()
    {
        Type = type,
        Status = isTrue ? "True" : "False",
        Reason = reason,
        Message = message,
        ObservedGeneration = world.Server!.Metadata.Generation,
        LastTransitionTime = world.Now,
    };

    private string? LastBackupFailure() =>
        Backups().MaxBy(one => one.Metadata.CreationTimestamp) is { Status.Phase: VolumeCopyPhase.Failed } last
            ? $"the last backup has failed: {last.Status.Message}" : null;

    // Earlier backups are of another claim with its name.
    private IEnumerable<VolumeBackup> Backups()
    {
        var claim = world.Snapshot.Find<PersistentVolumeClaim>(world.Database.Claim);
        return world.Snapshot.All<VolumeBackup>().Where(backup => backup.Spec.Claim == world.Database.Claim
            && backup.Metadata.CreationTimestamp >= claim?.Metadata.CreationTimestamp);
    }
}
