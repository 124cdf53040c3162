using System.Collections.Immutable;
using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;
using ControlPlane.Api.Facts;
using ControlPlane.Api.Resources;
using ControlPlane.Api.Views;

namespace ControlPlane.Api.Kinds.QueueUsages;

/// <summary>What the pods of the queue of the same name have requested, by day. The scheduler writes it.</summary>
/// <remarks>Not in the Queue's status, which is rewritten every second, and which <c>default</c> lacks.</remarks>
[OwnKind("queueusages", IsNamespaced = false, Columns = ["Days:integer", "Updated"])]
internal sealed record QueueUsage : IResource<QueueUsage>
{
    public const int DaysMax = 400;

    // Two days, in about 25 KB.
    public const int IntervalSeconds = 15 * 60;
    public const int IntervalsMax = 192;

    // Together, these keep the object below the size limit.
    public const int UserDaysMax = 62;
    public const int UsersMax = 50;
    public const int UserNameLengthMax = 128;

    public static ResourceDescriptor Resource => field ??= ResourceFacts.Of("controlplane.dev", "v1", "queueusages");

    public static JsonTypeInfo<QueueUsage> TypeInfo => field ??= KindJson.TypeInfo<QueueUsage>(new QueueUsageJson());

    public ObjectMeta Metadata { get; init => field = value ?? new(); } = new();

    /// <summary>The end of the time that is counted.</summary>
    public DateTimeOffset? UpdateTime { get; init; }

    /// <summary>The last 400 days on which the queue or a descendant ran pods, oldest first.</summary>
    public ImmutableArray<QueueUsageDay> Days { get; init => field = value.IsDefault ? [] : value; } = [];

    /// <summary>The quarter hours of the last two days in which the queue itself ran pods, oldest first.</summary>
    public IReadOnlyList<QueueUsageInterval>? Intervals { get; init; }
}

/// <summary>What a queue's own pods held in a quarter of an hour, without those of its descendants.</summary>
internal sealed record QueueUsageInterval
{
    /// <summary>When the quarter hour began.</summary>
    public DateTimeOffset? Start { get; init; }

    /// <summary>Millicores times seconds.</summary>
    public long CpuMilliSeconds { get; init; }

    /// <summary>MiB times seconds.</summary>
    public long MemoryMiBSeconds { get; init; }

    /// <summary>Thousandths of a GPU times seconds.</summary>
    public long GpuMilliSeconds { get; init; }

    /// <summary>The number of its pods that the scheduler preempted.</summary>
    public long PreemptedPods { get; init; }
}

/// <summary>The requests of pods, multiplied by the time that they held them on one day.</summary>
internal sealed record QueueUsageDay
{
    /// <summary>The day in UTC, such as 2026-03-14.</summary>
    public string Date { get; init => field = value ?? ""; } = "";

    /// <summary>Millicores times seconds.</summary>
    public long CpuMilliSeconds { get; init; }

    /// <summary>MiB times seconds.</summary>
    public long MemoryMiBSeconds { get; init; }

    /// <summary>Thousandths of a GPU times seconds.</summary>
    public long GpuMilliSeconds { get; init; }

    /// <summary>The parts of the 50 largest users of the queue itself. Only the last 62 days have them.</summary>
    public IReadOnlyList<QueueUserUsage>? Users { get; init; }

    /// <summary>The part of the queue itself. Absent for a day that began before it was recorded.</summary>
    public QueueOwnUsage? Own { get; init; }

    /// <summary>What was used of the GPUs. Absent if no agent has measured any.</summary>
    [Field(Since = 9)]
    public QueueGpuUsage? GpuUse { get; init; }
}

/// <summary>The use of the GPUs that agents have measured, in thousandths of a GPU times seconds.</summary>
internal sealed record QueueGpuUsage
{
    /// <summary>What the measured pods held.</summary>
    public long HeldMilliSeconds { get; init; }

    /// <summary>The part of that in which kernels ran.</summary>
    public long BusyMilliSeconds { get; init; }

    /// <summary>What they held, times the part of its memory that they used.</summary>
    public long MemoryMilliSeconds { get; init; }
}

/// <summary>The part of a day's usage that belongs to no descendant of the queue.</summary>
internal sealed record QueueOwnUsage
{
    /// <summary>Millicores times seconds.</summary>
    public long CpuMilliSeconds { get; init; }

    /// <summary>MiB times seconds.</summary>
    public long MemoryMiBSeconds { get; init; }

    /// <summary>Thousandths of a GPU times seconds.</summary>
    public long GpuMilliSeconds { get; init; }
}

/// <summary>The part of a day's usage that one user submitted.</summary>
internal sealed record QueueUserUsage
{
    /// <summary>The user's name, cut to 128 characters.</summary>
    public string Name { get; init => field = value ?? ""; } = "";

    /// <summary>Millicores times seconds.</summary>
    public long CpuMilliSeconds { get; init; }

    /// <summary>MiB times seconds.</summary>
    public long MemoryMiBSeconds { get; init; }

    /// <summary>Thousandths of a GPU times seconds.</summary>
    public long GpuMilliSeconds { get; init; }
}

[JsonSerializable(typeof(QueueUsage))]
internal sealed partial class QueueUsageJson : JsonSerializerContext;
