using ControlPlane.Api.Kinds.Apps;
using ControlPlane.Api.Kinds.DatabaseServers;
using ControlPlane.Api.Views;
using ControlPlane.Apps.Databases;
using ControlPlane.Apps.Versions;

namespace ControlPlane.Apps.Planning;

/// <summary>Decides when an App's operations begin, and derives its status. Pure.</summary>
/// <param name="clusterId">Changes when the cluster is restored from a backup.</param>
internal sealed class AppProgress(App app, string clusterId, DateTimeOffset now)
{
    // The others are kept only for their requesters, who poll.
    private const int FailuresKept = 20, ResultsKept = 10;

    private const string Ready = "Ready", Stalled = "Stalled";

    private static readonly TimeSpan RotationPause = TimeSpan.FromMinutes(5);

    /// <summary>For an idle App: when to look again because a rotation's release has failed, or null.</summary>
    public TimeSpan? RetryDelay =>
        Status.History.LastOrDefault(one => one.Request.Action == AppAction.Rotate) is { Failure: not null } last
        && last.Time + RotationPause > now ? last.Time + RotationPause - now : null;

    private AppStatus Status => app.Status;

    private AppRequest? NewRequest => app.Spec.Request is { } request && IsNew(request) ? request : null;

    private string ChangedBy => app.Metadata.Annotations?.GetValueOrDefault(AppAnnotations.ChangedBy) ?? "";

    /// <summary>Whether nothing runs or is about to, so that a request starts at once.</summary>
    public static bool IsIdle(App app) => app is { Metadata.IsBeingDeleted: false, Status.Operation: null }
        && app.Status.ObservedGeneration == app.Metadata.Generation && app.Status.Phase != AppPhase.Releasing;

    public static AppStatus WithResult(AppStatus status, AppOperation result)
    {
        var all = status.History.Add(result);
        var failures = all.Where(one => one.Failure is not null).TakeLast(FailuresKept).ToList();
        var earlier = all.SkipLast(ResultsKept).Where(failures.Contains)
            .Select(one => one with { Notes = [], Warnings = [] });
        return status with { History = [.. earlier, .. all.TakeLast(ResultsKept)] };
    }

    /// <summary>Returns the status with the operation that begins or is canceled now, or null if none does.</summary>
    /// <param name="servers">Those of the namespace.</param>
    /// <param name="id">Random.</param>
    public AppStatus? Begin(IEnumerable<DatabaseServer> servers, string id)
    {
        if (Status.Operation is { } running) return Cancel(running);
        var accepted = Status with { RequestCount = (Status.RequestCount ?? 0) + 1 };
        if (NewRequest is { Action: AppAction.Abort }) return accepted;
        if (NewRequest is { } request) return Start(accepted, request, id);
        if (IsNewSpec(Status)) return Start(Status, new() { Action = AppAction.Deploy }, id);
        var rotation = servers.Select(server => Rotations.RequestFor(app.Metadata.Name, server, now))
            .FirstOrDefault(one => one is not null && !Status.History.Any(past => Settles(past, one)));
        return rotation is null || Status.Release is null ? null : Start(Status, rotation, id);
    }

    /// <summary>Returns the status after a step.</summary>
    public AppStatus Advance(AppOperation operation, bool hasEnded)
    {
        var status = Status with { Operation = operation };
        if (operation.Release is { } release && release.Number != Status.Release)
        {
            status = status with { Release = release.Number, Releases = Status.Releases.Add(release) };
        }

        if (!hasEnded) return status;
        if (operation.Spec is { } spec)
        {
            var hosts = operation.Failure is null ? [.. AppSpecs.HostsOf(spec)] : status.SpecHosts;
            var failure = operation.Failure;
            status = status with { SpecHosts = hosts, SpecFailure = failure?.Summary(), SpecCause = failure?.Cause };
        }

        var kept = status.Releases.TakeLast(PruneSteps.KeptCountOf(operation.Request));
        var request = operation.Request with { Variables = [], Hosts = [], Processes = [], Failure = null };
        var result = operation with { Request = request, Spec = null, Target = null, Variables = [], Replaced = [] };
        return WithResult(status with { Operation = null, Releases = [.. kept] }, result with { Time = now });
    }

    /// <summary>Adds what follows from the rest.</summary>
    /// <param name="detail">What the operation waits for, or null.</param>
    public AppStatus Describe(AppStatus status, string? detail)
    {
        var isRequested = app.Spec.Request?.Token == TokenOf(status);
        var isBusy = status.Operation is not null || isRequested || IsNewSpec(status);
        var (phase, reason, message) = (isBusy, status.SpecFailure) switch
        {
            (true, _) => (AppPhase.Releasing, status.Operation?.Stage ?? AppStage.Checking, detail),
            (_, { } failure) => (AppPhase.Failed, status.SpecCause!, failure),
            _ => (AppPhase.Released, AppPhase.Released, null),
        };
        var text = message ?? (isBusy ? "it is being released" : $"it runs v{status.Release}");
        var conditions = status.Conditions.Set(NewCondition(Ready, phase == AppPhase.Released));
        return status with
        {
            ObservedGeneration = app.Metadata.Generation,
            Phase = phase,
            Message = message,
            RequestToken = TokenOf(status),
            Conditions = phase == AppPhase.Failed ? conditions.Set(NewCondition(Stalled, true))
                : conditions.RemoveAll(condition => condition.Type == Stalled),
        };

        Condition NewCondition(string type, bool isTrue) => new()
        {
            Type = type,
            Status = isTrue ? "True" : "False",
            Reason = reason,
            Message = text,
            ObservedGeneration = app.Metadata.Generation,
            LastTransitionTime = now,
        };
    }

    private AppStatus? Cancel(AppOperation running)
    {
        if (running is not { Failure: null, Release: null, Stage: not AppStage.Pruning }) return null;

        // The original may have finished it, with its migration.
        if (Status.RequestToken != TokenOf(Status))
        {
            const string Message = "it was canceled, because the cluster was restored from a backup; deploy again";
            var failure = new AppFailure { Cause = AppCause.Interrupted, Message = Message };
            return Status with { Operation = running.Failed(failure) };
        }

        // Only the deletion of its Job stops a migration.
        if (NewRequest is not { Action: AppAction.Abort } abort || abort.Id != running.Id) return null;
        if (running.Stage == AppStage.Migrating) return null;
        var aborted = running.Failed(new() { Cause = AppCause.Aborted, Message = $"{ChangedBy} has aborted it" });
        return Status with { Operation = aborted, RequestCount = (Status.RequestCount ?? 0) + 1 };
    }

    private AppStatus Start(AppStatus status, AppRequest request, string id)
    {
        var user = request.Action == AppAction.Rotate ? "the cluster" : ChangedBy;
        var operation = new AppOperation
        {
            Id = id,
            Request = request,
            User = user,
            Time = now,
            Stage = AppStage.Checking,
        };
        if (request.Action != AppAction.Deploy) return status with { Operation = operation };
        var digest = AppSpecs.DigestOf(app.Spec);
        return status with
        {
            Operation = operation with { Spec = app.Spec with { Request = null }, SpecDigest = digest },
            SpecDigest = digest,
        };
    }

    // The app cannot connect until a release has succeeded.
    private bool Settles(AppOperation past, AppRequest rotation) =>
        past.Request is { Action: AppAction.Rotate } && past.Request.Id == rotation.Id
        && (past.Failure is null || now - past.Time < RotationPause);

    private bool IsNewSpec(AppStatus status) => status.SpecDigest != AppSpecs.DigestOf(app.Spec);

    // The deploy that creates an App cannot know a token.
    private bool IsNew(AppRequest request) =>
        Status.SpecDigest is null ? request.Action == AppAction.Deploy : request.Token == TokenOf(Status);

    private string TokenOf(AppStatus status) =>
        "t" + AppSpecs.DigestOf($"{clusterId} {app.Metadata.Uid} {status.RequestCount}")[..20];
}
