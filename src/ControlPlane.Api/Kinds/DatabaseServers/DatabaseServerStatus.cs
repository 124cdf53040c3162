using System.Collections.Immutable;
using System.Text.Json.Serialization;
using ControlPlane.Api.Facts;
using ControlPlane.Api.Views;

namespace ControlPlane.Api.Kinds.DatabaseServers;

/// <summary>The state of a database. Only the server writes it.</summary>
internal sealed record DatabaseServerStatus
{
    /// <summary>The generation that this status describes.</summary>
    public long? ObservedGeneration { get; init; }

    /// <summary>Creating, Updating, Ready, Degraded, Down or Blocked.</summary>
    public string? Phase { get; init; }

    /// <summary>What the database waits for, or what went wrong.</summary>
    public string? Message { get; init; }

    /// <summary>The major version of the data. Unset until the server has started once.</summary>
    public int? Version { get; init; }

    /// <summary>The pod that accepts writes.</summary>
    public string? Primary { get; init; }

    /// <summary>The number of members.</summary>
    public int? Members { get; init; }

    /// <summary>The number of members that are ready.</summary>
    public int? ReadyMembers { get; init; }

    /// <summary>The start of the last backup that succeeded.</summary>
    public DateTimeOffset? LastBackupTime { get; init; }

    /// <summary>Ready, Serving, Applied, RequestSucceeded and Recoverable. Ready needs the next two.</summary>
    [Field(Schema = "io.k8s.apimachinery.pkg.apis.meta.v1.Condition")]
    public ImmutableArray<Condition> Conditions { get; init => field = value.IsDefault ? [] : value; } = [];

    /// <summary>The token for the next spec.request.</summary>
    public string? RequestToken { get; init; }

    /// <summary>The number of accepted requests.</summary>
    public long? RequestCount { get; init; }

    /// <summary>The operation that is under way.</summary>
    public DatabaseOperation? Operation { get; init; }

    /// <summary>The last requested operation that has ended.</summary>
    public DatabaseOperation? LastOperation { get; init; }

    /// <summary>A hash of the settings that the controller last began to apply.</summary>
    public string? SettingsHash { get; init; }

    /// <summary>Why those settings are not in effect.</summary>
    public string? SettingsFailure { get; init; }

    /// <summary>When those settings are tried again. Unset if an attempt would restart the database.</summary>
    public DateTimeOffset? RetryTime { get; init; }

    /// <summary>Why the controller cannot repair the database.</summary>
    public string? RepairFailure { get; init; }

    /// <summary>When a failed repair is tried again.</summary>
    public DateTimeOffset? RepairTime { get; init; }

    /// <summary>The settings that last took effect. Repairs and requests use these.</summary>
    public DatabaseServerSpec? AppliedSpec { get; init; }

    /// <summary>The token of the last Apply request, which does not run again.</summary>
    public string? AppliedToken { get; init; }
}

/// <summary>The progress of an operation.</summary>
internal sealed record DatabaseOperation : IOperation
{
    private const int NotesMax = 30;

    /// <summary>Distinguishes it from all others.</summary>
    public string Id { get; init => field = value ?? ""; } = "";

    /// <summary>What it does.</summary>
    public DatabaseRequest Request { get; init => field = value ?? new(); } = new();

    /// <summary>Starting, Preparing, Replacing, Shrinking or Converging.</summary>
    public string Stage { get; init => field = value ?? ""; } = "";

    /// <summary>The volume, claim or Secret that it replaces or creates.</summary>
    public string? Subject { get; init; }

    /// <summary>Whether member a was the primary when failovers were suspended.</summary>
    public bool? HasAllRows { get; init; }

    /// <summary>Whether it adds standbys to a single instance.</summary>
    public bool? Converts { get; init; }

    /// <summary>Whether it has created standbys, and waits for their copies.</summary>
    public bool? AwaitsCopies { get; init; }

    /// <summary>True once it has restarted a pod on trial, and false once that pod is ready.</summary>
    public bool? HasRestarted { get; init; }

    /// <summary>What it last waited for.</summary>
    public string? WaitingFor { get; init; }

    /// <summary>When that wait began.</summary>
    public DateTimeOffset? WaitingSince { get; init; }

    /// <summary>Its steps so far, for people.</summary>
    public ImmutableArray<string> Notes { get; init => field = value.IsDefault ? [] : value; } = [];

    /// <summary>Why it failed. Until it ends, it then only brings the database back.</summary>
    public string? Failure { get; init; }

    /// <summary>The checks that its change has passed or skipped, separated by spaces.</summary>
    public string? Checks { get; init; }

    /// <summary>Whether a check has shown that the same settings would fail again.</summary>
    public bool? IsRejected { get; init; }

    /// <summary>Whether another operation must wait for it. Otherwise that one replaces it.</summary>
    [JsonIgnore]
    public bool IsExclusive => Stage != DatabaseStage.Converging;

    IOperation IOperation.WithNote(string note) =>
        Notes.Contains(note) || Notes.Length >= NotesMax ? this : this with { Notes = Notes.Add(note) };

    IOperation IOperation.WithWait(string? reason, DateTimeOffset? since) =>
        this with { WaitingFor = reason, WaitingSince = since };
}

/// <summary>The values of <see cref="DatabaseOperation.Stage"/>. Every operation ends by converging.</summary>
internal static class DatabaseStage
{
    public const string Starting = "Starting", Preparing = "Preparing", Replacing = "Replacing";

    public const string Shrinking = "Shrinking", Converging = "Converging";
}

/// <summary>The types of <see cref="DatabaseServerStatus.Conditions"/>, and the reasons that clients test.</summary>
internal static class DatabaseCondition
{
    public const string Ready = "Ready", Serving = "Serving", Applied = "Applied";

    public const string RequestSucceeded = "RequestSucceeded", Recoverable = "Recoverable";

    /// <summary>The reasons of <see cref="Applied"/> and <see cref="RequestSucceeded"/>.</summary>
    public const string InProgress = "InProgress", Failed = "Failed", Succeeded = "Succeeded";

    /// <summary>The reason of <see cref="Serving"/> until the first standby of a conversion is synchronous.</summary>
    public const string Alone = "CommitsAlone";
}

/// <summary>The values of <see cref="DatabaseServerStatus.Phase"/>.</summary>
internal static class DatabasePhase
{
    public const string Creating = "Creating", Updating = "Updating", Ready = "Ready";

    public const string Degraded = "Degraded", Down = "Down", Blocked = "Blocked";
}
