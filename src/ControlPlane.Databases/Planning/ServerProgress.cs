using System.Security.Cryptography;
using System.Text;
using System.Text.Json;
using ControlPlane.Api.Kinds.DatabaseServers;
using ControlPlane.Api.Kinds.PersistentVolumeClaims;
using ControlPlane.Api.Kinds.StatefulSets;
using ControlPlane.Api.Kinds.VolumeCopies;
using ControlPlane.Api.Views;
using ControlPlane.Databases.Objects;
using static ControlPlane.Databases.Planning.DatabaseStep;

namespace ControlPlane.Databases.Planning;

/// <summary>Decides when a DatabaseServer's operations begin, and derives its status. Pure.</summary>
/// <param name="clusterId">Changes when the cluster is restored from a backup.</param>
internal sealed class ServerProgress(DatabaseWorld world, string clusterId)
{
    private static readonly TimeSpan RetryDelay = TimeSpan.FromSeconds(20);

    private readonly DatabaseServer _server = world.Server!;

    private DatabaseServerStatus Status => _server.Status;

    private string SettingsHash
    {
        get
        {
            var settings = _server.Spec with { Request = null, Clients = [], DeletionPolicy = null, Parameters = null };
            var json = JsonSerializer.Serialize(new DatabaseServer { Spec = settings }, DatabaseServer.TypeInfo);
            return HashOf(json + PostgresParameters.Declared(_server.Spec));
        }
    }

    /// <summary>Returns the status with the operation that begins or is canceled now, or null if none does.</summary>
    public DatabaseServerStatus? Begin()
    {
        if (Status.Operation is { IsExclusive: true } running)
        {
            if (Status.RequestToken == TokenOf(Status)) return null;
            const string Failure = "the operation was canceled, because the cluster was restored from a backup";
            var canceled = running with { Stage = DatabaseStage.Converging, Failure = Failure, HasAllRows = null };
            return Status with { Operation = canceled };
        }

        if (_server.Spec.Request is { } request && IsNew(request))
        {
            // The version keeps the source from being read again for someone who was never authorized to read it.
            var startsAnew = ServerSteps.IsDestroyed(world) && _server.Spec.Source is null;
            var version = startsAnew ? null : Status.Version;
            return Start(request) with { RequestCount = (Status.RequestCount ?? 0) + 1, Version = version };
        }

        // A restart or a restore that a user follows is finished first, unless it is stuck.
        var isStuck = world.Now - Status.Operation?.WaitingSince > TimeSpan.FromMinutes(1);
        var mayStart = Status.Operation?.Request.Token is null || isStuck;
        var isDue = Status.SettingsHash != SettingsHash || Status.RetryTime <= world.Now;
        return mayStart && isDue ? Start(new DatabaseRequest { Action = DatabaseAction.Apply }) : null;
    }

    /// <summary>Returns the status of a database without an operation, which begins a repair if it needs one.</summary>
    public DatabaseServerStatus Inspect()
    {
        if (Status.RepairTime > world.Now || (world.DataVersion is null && !world.Claims.Any())) return Status;
        return DatabasePlanner.Next(world) switch
        {
            Done => Status with { RepairFailure = null, RepairTime = null },
            Fail failure => Status with { RepairFailure = failure.Reason, RepairTime = null },
            _ => Status with { Operation = world.Operation },
        };
    }

    public DatabaseServerStatus End(DatabaseOperation operation)
    {
        var status = Status with { Operation = null, RepairFailure = null, RepairTime = null };
        var retryTime = operation.Failure is null ? (DateTimeOffset?)null : world.Now + RetryDelay;
        if (operation.Request.Token is not null) status = status with { LastOperation = operation };
        if (operation.Request.Action == DatabaseAction.Repair)
        {
            return status with { RepairFailure = operation.Failure, RepairTime = retryTime };
        }

        if (!AppliesSettings(operation.Request)) return status;

        // The settings of a failed deploy must not take effect later.
        var retries = !world.IsOfApp && operation is { HasRestarted: null, Request.Token: null };
        return status with { SettingsFailure = operation.Failure, RetryTime = retries ? retryTime : null };
    }

    /// <summary>Adds what is observed.</summary>
    /// <param name="rejection">Why one of <see cref="ServerSteps"/> has failed, or null.</param>
    public DatabaseServerStatus Describe(DatabaseServerStatus status, string? rejection)
    {
        var members = world.IsFirstAMember || world.SharedHistory is not null ? DatabaseMembers.All.Count : 1;
        var readyCount = DatabaseMembers.All.Count(world.IsUp);
        var acceptsWrites = world.Primary is not null && readyCount > members / 2;
        var failure = status.SettingsFailure ?? status.RepairFailure ?? rejection;
        var phase = PhaseOf(status, failure is not null, acceptsWrites, isComplete: readyCount >= members);
        var message = status.Operation?.WaitingFor is { } wait ? $"waiting for {wait}" : failure ?? Warning(members);
        var ready = new Condition
        {
            Type = DatabasePhase.Ready,
            Status = phase is DatabasePhase.Ready or DatabasePhase.Degraded ? "True" : "False",
            Reason = phase,
            Message = message ?? "it accepts writes",
            ObservedGeneration = _server.Metadata.Generation,
            LastTransitionTime = world.Now,
        };
        var isLabeled = world.Claims.Any(claim => DatabaseWorld.IsLabeledWithVersion(claim) && !claim.IsTerminating());
        return status with
        {
            ObservedGeneration = _server.Metadata.Generation,
            Phase = phase,
            Message = message,
            Version = isLabeled ? world.DataVersion : status.Version,
            Primary = world.Primary is { } primary ? world.PodNameOf(primary) : null,
            Members = members,
            ReadyMembers = readyCount,
            LastBackupTime = Backups().Where(one => one.Status.Phase == VolumeCopyPhase.Succeeded)
                .Max(one => (DateTimeOffset?)one.Metadata.CreationTimestamp),
            Conditions = status.Conditions.Set(ready),
            RequestToken = TokenOf(status),
        };
    }

    private static bool AppliesSettings(DatabaseRequest request) =>
        request.Action is DatabaseAction.Apply or DatabaseAction.Upgrade or DatabaseAction.UndoUpgrade;

    private static string HashOf(string text) =>
        Convert.ToHexStringLower(SHA256.HashData(Encoding.UTF8.GetBytes(text)))[..20];

    private string TokenOf(DatabaseServerStatus status) =>
        "t" + HashOf($"{clusterId} {_server.Metadata.Uid} {status.RequestCount}");

    // Applying the settings twice does no harm, so a deploy need not wait for a token.
    private bool IsNew(DatabaseRequest request) => request.Action != DatabaseAction.Apply
        ? request.Token == TokenOf(Status)
        : request.Token != Status.Operation?.Request.Token && request.Token != Status.LastOperation?.Request.Token;

    private DatabaseServerStatus Start(DatabaseRequest request)
    {
        var status = Status with { Operation = DatabasePlanner.Begin(request, world.NewToken(16)) };
        if (Status.Operation is { Request.Token: not null } replaced)
        {
            var failure = replaced.Failure ?? "a later change has taken over";
            status = status with { LastOperation = replaced with { Failure = failure } };
        }

        if (AppliesSettings(request)) return status with { SettingsHash = SettingsHash, RetryTime = null };
        var interruptsSettings = Status.Operation is { Failure: null } other && AppliesSettings(other.Request);
        return interruptsSettings ? status with { SettingsHash = null } : status;
    }

    private string PhaseOf(DatabaseServerStatus status, bool hasFailed, bool acceptsWrites, bool isComplete)
    {
        var isChanging = status.Operation is { Request.Action: not DatabaseAction.Repair }
            || status.SettingsHash != SettingsHash || _server.Spec.Request?.Token == TokenOf(status);
        if (isChanging) return status.Version is null ? DatabasePhase.Creating : DatabasePhase.Updating;
        if (hasFailed) return DatabasePhase.Blocked;
        if (!acceptsWrites) return DatabasePhase.Down;
        return isComplete ? DatabasePhase.Ready : DatabasePhase.Degraded;
    }

    private string? Warning(int members)
    {
        if (DatabaseMembers.All.Take(members).FirstOrDefault(member => !world.IsUp(member)) is { } down)
        {
            return $"pod/{world.PodNameOf(down)} is not ready";
        }

        if (world.Primary is null) return "there is no primary";
        if (Backups().MaxBy(one => one.Metadata.CreationTimestamp) is { Status.Phase: VolumeCopyPhase.Failed } last)
        {
            return $"the last backup has failed: {last.Status.Message}";
        }

        return world.ClaimOf(DatabaseMembers.First) is { } claim ? world.Database.SizeProblemOf(claim) : null;
    }

    // Earlier backups are of another claim with its name.
    private IEnumerable<VolumeBackup> Backups()
    {
        var claim = world.Snapshot.Find<PersistentVolumeClaim>(world.Database.Claim);
        return world.Snapshot.All<VolumeBackup>().Where(backup => backup.Spec.Claim == world.Database.Claim
            && backup.Metadata.CreationTimestamp >= claim?.Metadata.CreationTimestamp);
    }
}
