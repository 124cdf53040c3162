using System.Security.Cryptography;
using System.Text;
using System.Text.Json;
using ControlPlane.Api.Kinds.DatabaseServers;
using ControlPlane.Api.Views;
using ControlPlane.Databases.Objects;
using static ControlPlane.Controllers.Runtime.Operations.OperationStep;

namespace ControlPlane.Databases.Planning;

/// <summary>Decides when a DatabaseServer's operations begin, and derives its status. Pure.</summary>
/// <param name="clusterId">Changes when the cluster is restored from a backup.</param>
internal sealed class ServerProgress(DatabaseWorld world, string clusterId)
{
    // An attempt can start a pod and ask a registry, so a failure that repeats gets the longer delay.
    private static readonly TimeSpan RetryDelay = TimeSpan.FromSeconds(20), LongRetryDelay = TimeSpan.FromMinutes(1);

    private readonly DatabaseServer _server = world.Server!;

    private DatabaseServerStatus Status => _server.Status;

    private string SettingsHash => HashOf(_server.Spec);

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

        // A restart or a restore that a user follows is finished first, unless it is stuck.
        var isStuck = world.Now - Status.Operation?.WaitingSince > TimeSpan.FromMinutes(1);

        // No other operation restarts the workloads that have the replaced password.
        var isRotating = !isStuck && Status.Operation?.Request.Action == DatabaseAction.Rotate;
        if (!isRotating && _server.Spec.Request is { } request && IsNew(request))
        {
            // The version keeps the source from being read again for someone who was never authorized to read it.
            var startsAnew = ServerSteps.IsDestroyed(world) && _server.Spec.Source is null;
            var version = startsAnew ? null : Status.Version;
            return Start(Pin(request)) with { RequestCount = (Status.RequestCount ?? 0) + 1, Version = version };
        }

        var isFree = Status.Operation?.Request.Token is null;

        // The spec of another version, as a GitOps tool restores it, could not get any further.
        var takesOver = isStuck && _server.Spec.Version == (world.DataVersion ?? _server.Spec.Version);
        var isChanged = Status.SettingsHash != SettingsHash;
        var isDue = isFree ? isChanged || Status.RetryTime <= world.Now : isChanged && takesOver;
        return isDue ? Start(new DatabaseRequest { Action = DatabaseAction.Apply }) : null;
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
        var delay = operation.Failure == Status.SettingsFailure ? LongRetryDelay : RetryDelay;
        var retryTime = operation.Failure is null ? (DateTimeOffset?)null : world.Now + delay;
        if (operation.Request.Token is not null) status = status with { LastOperation = operation };
        if (operation.Request.Action == DatabaseAction.Repair)
        {
            return status with { RepairFailure = operation.Failure, RepairTime = retryTime };
        }

        // The next repair checks whether the database opens.
        var isFailedRestore = operation is { Request.Action: DatabaseAction.Restore, Failure: not null };
        if (isFailedRestore || Status.RepairTime is not null) status = status with { RepairTime = world.Now };
        if (operation is { Failure: null, Request.Version: { } version } && version == world.DataVersion)
        {
            status = status with { AppliedSpec = SettingsOf(world.Declared.Spec) };
        }

        // A request may have removed what the settings wait for.
        var mayRetry = operation.Failure is null && status.RetryTime is not null;
        if (mayRetry) status = status with { RetryTime = world.Now };
        if (!DatabaseAction.AppliesSettings(operation.Request.Action)) return status;

        // The settings of a failed deploy must not take effect later, and a failed trial would fail again.
        var retries = !world.IsOfApp
            && operation is { Request.Action: DatabaseAction.Apply, HasRestarted: not true, IsRejected: not true };
        return status with { SettingsFailure = operation.Failure, RetryTime = retries ? retryTime : null };
    }

    /// <summary>Adds what is observed.</summary>
    /// <param name="rejection">Why one of <see cref="ServerSteps"/> has failed, or null.</param>
    /// <param name="isUnarchived">Whether the archive lacks the newest commits.</param>
    public DatabaseServerStatus Describe(DatabaseServerStatus status, string? rejection, bool isUnarchived)
    {
        var report = new ServerReport(world, status)
        {
            Rejection = rejection,
            IsUnarchived = isUnarchived,
            HasNewSettings = status.SettingsHash != SettingsHash,
            HasNewRequest = _server.Spec.Request?.Token == TokenOf(status),
        };
        var described = report.ToStatus() with { RequestToken = TokenOf(status) };
        var hasRun = described.Conditions.IsTrue(DatabaseCondition.Applied);
        return hasRun ? described with { AppliedSpec = SettingsOf(_server.Spec) } : described;
    }

    private static DatabaseServerSpec SettingsOf(DatabaseServerSpec spec) =>
        spec with { Request = null, Clients = [], DeletionPolicy = null, Source = null };

    private static string HashOf(DatabaseServerSpec spec)
    {
        var settings = spec with { Request = null, Clients = [], DeletionPolicy = null, Parameters = null };
        var json = JsonSerializer.Serialize(new DatabaseServer { Spec = settings }, DatabaseServer.TypeInfo);
        return HashOf(json + PostgresParameters.Declared(spec));
    }

    private static string HashOf(string text) =>
        Convert.ToHexStringLower(SHA256.HashData(Encoding.UTF8.GetBytes(text)))[..20];

    private string TokenOf(DatabaseServerStatus status) =>
        "t" + HashOf($"{clusterId} {_server.Metadata.Uid} {status.RequestCount}");

    // A deploy need not wait for a token, and a manifest that is applied again may bring back an earlier one.
    private bool IsNew(DatabaseRequest request)
    {
        if (request.Action != DatabaseAction.Apply) return request.Token == TokenOf(Status);
        string?[] known = [Status.Operation?.Request.Token, Status.LastOperation?.Request.Token, Status.AppliedToken];
        return !known.Contains(request.Token);
    }

    // The operation keeps its version, also if a tool restores the spec.
    private DatabaseRequest Pin(DatabaseRequest request)
    {
        var spec = _server.Spec;
        var changesVersion = request.Action is DatabaseAction.Upgrade or DatabaseAction.UndoUpgrade
            || (request.Action == DatabaseAction.Restore && spec.Version > world.DataVersion);
        var needsPin = changesVersion && request.Version is null;
        return needsPin ? request with { Version = spec.Version, Image = spec.Image } : request;
    }

    private DatabaseServerStatus Start(DatabaseRequest request)
    {
        var status = Status with { Operation = DatabasePlanner.Begin(request, world.NewToken(16)) };
        if (Status.Operation is { Request.Token: not null } replaced)
        {
            var failure = replaced.Failure ?? "a later change has taken over";
            status = status with { LastOperation = replaced with { Failure = failure } };
        }

        if (request is { Action: DatabaseAction.Apply, Token: { } token })
        {
            status = status with { AppliedToken = token };
        }

        if (!DatabaseAction.AppliesSettings(request.Action))
        {
            var interruptsSettings = Status.Operation is { Failure: null } other
                && DatabaseAction.AppliesSettings(other.Request.Action);
            return interruptsSettings ? status with { SettingsHash = null } : status;
        }

        // A retry keeps the failure, which holds until it gets further.
        var hash = HashOf(DatabaseWorld.TargetOf(_server.Spec, request));
        var isRetry = request.Token is null && hash == Status.SettingsHash;
        var lastFailure = isRetry ? Status.SettingsFailure : null;
        return status with { SettingsHash = hash, RetryTime = null, SettingsFailure = lastFailure };
    }
}
