using System.Collections.Immutable;
using ControlPlane.Api.Documents;
using ControlPlane.Api.Facts;
using ControlPlane.Api.Views;

namespace ControlPlane.Api.Kinds.Apps;

/// <summary>The state of an app's releases. Only the server writes it.</summary>
internal sealed record AppStatus
{
    /// <summary>The generation that this status describes.</summary>
    public long? ObservedGeneration { get; init; }

    /// <summary>Releasing, Released or Failed.</summary>
    public string? Phase { get; init; }

    /// <summary>What the operation waits for, or why the spec is not released.</summary>
    public string? Message { get; init; }

    /// <summary>The number of the last good release.</summary>
    public int? Release { get; init; }

    /// <summary>Ready once the spec is released. Stalled, with the cause as its reason, if that has failed.</summary>
    [Field(Schema = "io.k8s.apimachinery.pkg.apis.meta.v1.Condition")]
    public ImmutableArray<Condition> Conditions { get; init => field = value.IsDefault ? [] : value; } = [];

    /// <summary>The token for the next spec.request.</summary>
    public string? RequestToken { get; init; }

    /// <summary>The number of accepted requests.</summary>
    public long? RequestCount { get; init; }

    /// <summary>The operation that is under way.</summary>
    public AppOperation? Operation { get; init; }

    /// <summary>The last operations that have ended, and earlier ones that have failed, oldest first.</summary>
    public ImmutableArray<AppOperation> History { get; init => field = value.IsDefault ? [] : value; } = [];

    /// <summary>The retained releases, oldest first.</summary>
    public ImmutableArray<AppReleaseRecord> Releases { get; init => field = value.IsDefault ? [] : value; } = [];

    /// <summary>A digest of the spec that the controller last began to release.</summary>
    public string? SpecDigest { get; init; }

    /// <summary>Why that spec is not released.</summary>
    public string? SpecFailure { get; init; }

    /// <summary>The cause of that failure, as in an operation.</summary>
    public string? SpecCause { get; init; }

    /// <summary>The hosts of the last spec that was released.</summary>
    public ImmutableArray<string> SpecHosts { get; init => field = value.IsDefault ? [] : value; } = [];
}

/// <summary>A release, which the ConfigMap NAME.vNUMBER stores.</summary>
internal sealed record AppReleaseRecord
{
    /// <summary>Its number.</summary>
    public int Number { get; init; }

    /// <summary>The SHA-256 of the ConfigMap's release.json. With any other content, it is never run.</summary>
    public string Digest { get; init => field = value ?? ""; } = "";

    /// <summary>Which of volumes, schedules and databases it has.</summary>
    public ImmutableArray<string> Parts { get; init => field = value.IsDefault ? [] : value; } = [];
}

/// <summary>The progress or the result of an operation on an app.</summary>
internal sealed record AppOperation : IOperation
{
    private const int LinesMax = 200;

    /// <summary>Distinguishes it from all others.</summary>
    public string Id { get; init => field = value ?? ""; } = "";

    /// <summary>What it does.</summary>
    public AppRequest Request { get; init => field = value ?? new(); } = new();

    /// <summary>Who has asked for it.</summary>
    public string User { get; init => field = value ?? ""; } = "";

    /// <summary>When it began, or once it has ended, when it did.</summary>
    public DateTimeOffset Time { get; init; }

    /// <summary>
    /// Checking, Databases, Configuring, Migrating, Workers, Web, Committing, Finishing, Reverting or Pruning.
    /// </summary>
    public string Stage { get; init => field = value ?? ""; } = "";

    /// <summary>For a Deploy: the spec as it was at the start.</summary>
    public AppSpec? Spec { get; init; }

    /// <summary>For a Deploy: the digest of that spec.</summary>
    public string? SpecDigest { get; init; }

    /// <summary>The release.json that it rolls out.</summary>
    public string? Target { get; init; }

    /// <summary>Whether the Ingress had the wanted hosts at the start, so that later edits of them stay.</summary>
    public bool? KeepsHosts { get; init; }

    /// <summary>The variables that its commit copies to NAME-env.</summary>
    public ImmutableArray<string> Variables { get; init => field = value.IsDefault ? [] : value; } = [];

    /// <summary>The databases or processes of the present stage that are ready.</summary>
    public ImmutableArray<string> Ready { get; init => field = value.IsDefault ? [] : value; } = [];

    /// <summary>The UID of its migration's Job, which is never created again.</summary>
    public string? Job { get; init; }

    /// <summary>The pod in which its migration has succeeded.</summary>
    public string? MigrationPod { get; init; }

    /// <summary>The Deployments that it changes, as they were before.</summary>
    public ImmutableArray<AppReplacedProcess> Replaced { get; init => field = value.IsDefault ? [] : value; } = [];

    /// <summary>The release that it has committed.</summary>
    public AppReleaseRecord? Release { get; init; }

    /// <summary>What it last waited for.</summary>
    public string? WaitingFor { get; init; }

    /// <summary>When that wait began.</summary>
    public DateTimeOffset? WaitingSince { get; init; }

    /// <summary>Its steps so far, for people.</summary>
    public ImmutableArray<string> Notes { get; init => field = value.IsDefault ? [] : value; } = [];

    /// <summary>What its requester should know besides.</summary>
    public ImmutableArray<string> Warnings { get; init => field = value.IsDefault ? [] : value; } = [];

    /// <summary>Why it failed. Until it ends, it then only returns to the last good release.</summary>
    public AppFailure? Failure { get; init; }

    /// <summary>What runs after that failure, for people.</summary>
    public string? Outcome { get; init; }

    public AppOperation WithNote(string note) => this with { Notes = Append(Notes, note) };

    public AppOperation WithWarning(string warning) => this with { Warnings = Append(Warnings, warning) };

    IOperation IOperation.WithNote(string note) => WithNote(note);

    IOperation IOperation.WithWait(string? reason, DateTimeOffset? since) =>
        this with { WaitingFor = reason, WaitingSince = since };

    private static ImmutableArray<string> Append(ImmutableArray<string> lines, string line) =>
        lines.Contains(line) || lines.Length >= LinesMax ? lines : lines.Add(line);
}

/// <summary>The state to which a failed operation returns a process.</summary>
internal sealed record AppReplacedProcess
{
    /// <summary>The name of the process.</summary>
    public string Name { get; init => field = value ?? ""; } = "";

    /// <summary>The revision of its Deployment. Unset if the operation creates that.</summary>
    public string? Revision { get; init; }

    /// <summary>Its replicas. Unset unless the operation changes them.</summary>
    public long? Replicas { get; init; }

    /// <summary>Whether it had an available pod.</summary>
    public bool WasAvailable { get; init; }

    /// <summary>Whether the Deployment is known to have been written.</summary>
    public bool? IsWritten { get; init; }
}

/// <summary>Why an operation on an app has failed.</summary>
internal sealed record AppFailure
{
    /// <summary>
    /// BuildFailed, Rejected, DatabaseFailed, ProcessExited, CannotStart, CheckFailed, TimedOut, Replaced, Aborted or
    /// Interrupted.
    /// </summary>
    public string Cause { get; init => field = value ?? ""; } = "";

    /// <summary>The stage in which it has failed.</summary>
    public string Stage { get; init => field = value ?? ""; } = "";

    /// <summary>The cause for people. Further lines have details.</summary>
    public string Message { get; init => field = value ?? ""; } = "";

    /// <summary>The process that has failed.</summary>
    public string? Process { get; init; }

    /// <summary>The pod whose log explains it.</summary>
    public string? Pod { get; init; }

    public string Summary() => Excerpt.Of(Message.Split('\n')[0], AppRules.TextLengthMax);
}

/// <summary>The values of <see cref="AppOperation.Stage"/>, in their order.</summary>
internal static class AppStage
{
    public const string Checking = "Checking", Databases = "Databases", Configuring = "Configuring";

    public const string Migrating = "Migrating", Workers = "Workers", Web = "Web", Committing = "Committing";

    public const string Finishing = "Finishing", Reverting = "Reverting", Pruning = "Pruning";
}

/// <summary>The values of <see cref="AppFailure.Cause"/>.</summary>
internal static class AppCause
{
    public const string BuildFailed = "BuildFailed", Rejected = "Rejected", DatabaseFailed = "DatabaseFailed";

    public const string ProcessExited = "ProcessExited", CannotStart = "CannotStart", CheckFailed = "CheckFailed";

    public const string TimedOut = "TimedOut", Replaced = "Replaced", Aborted = "Aborted", Interrupted = "Interrupted";
}

/// <summary>The values of <see cref="AppStatus.Phase"/>.</summary>
internal static class AppPhase
{
    public const string Releasing = "Releasing", Released = "Released", Failed = "Failed";
}
