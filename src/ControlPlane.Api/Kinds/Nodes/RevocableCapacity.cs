using System.ComponentModel;
using System.Globalization;
using ControlPlane.Api.Documents;
using ControlPlane.Api.Quantities;

namespace ControlPlane.Api.Kinds.Nodes;

/// <summary>
/// An agent's report of what its regular pods request beyond their predicted peak. It includes what borrowers already
/// use, and excludes capacity that no pod requests.
/// </summary>
[EditorBrowsable(EditorBrowsableState.Never)]
public sealed class RevocableCapacity(long cpuMilli, long memoryBytes, DateTimeOffset time)
{
    /// <summary>The node annotation, such as <c>cpu=1200m,memory=2Gi,time=2026-01-01T00:00:00Z</c>.</summary>
    public const string Annotation = "controlplane.dev/revocable-capacity";

    /// <summary>The interval at which an agent repeats an unchanged report that is not zero.</summary>
    public static TimeSpan RefreshInterval { get; } = TimeSpan.FromMinutes(1);

    public long CpuMilli => cpuMilli;

    public long MemoryBytes => memoryBytes;

    public DateTimeOffset Time => time;

    /// <summary>Returns a node's report, or null if it has no valid one or is not ready.</summary>
    public static RevocableCapacity? Of(Node node) =>
        node.Metadata.Annotations?.GetValueOrDefault(Annotation)?.Split(',', '=')
            is ["cpu", var cpuText, "memory", var memoryText, "time", var timeText, ..]
        && node.IsReady
        && Quantity.TryParse(cpuText, out var cpu) && cpu >= Quantity.Zero
        && Quantity.TryParse(memoryText, out var memory) && memory >= Quantity.Zero
        && DateTimeOffset.TryParse(timeText, CultureInfo.InvariantCulture, DateTimeStyles.AssumeUniversal, out var at)
            ? new(cpu.MilliValue, memory.Value, at) : null;

    /// <summary>Returns false after three missed refreshes, or if the node's clock is that far ahead.</summary>
    public bool IsFresh(DateTimeOffset now) => (now - time).Duration() <= 3 * RefreshInterval;

    /// <summary>Returns the value of <see cref="Annotation"/>.</summary>
    public override string ToString() =>
        $"cpu={Quantity.FromMilli(cpuMilli)},memory={Quantity.FromBytes(memoryBytes)},time={Timestamps.Format(time)}";
}
