using System.Text.Json.Nodes;
using ControlPlane.Agent.Lifecycle;
using ControlPlane.Api.Kinds.Nodes;
using Microsoft.Extensions.Logging;

namespace ControlPlane.Agent.Reclaim;

/// <summary>
/// Writes the node's <see cref="RevocableCapacity"/>. Each write is a Raft entry, so small changes wait for the
/// refresh, and a node that offers nothing writes nothing.
/// </summary>
/// <param name="read">See <see cref="ReclaimManager.ReadOffer"/>.</param>
internal sealed class RevocableReporter(
    IResourceClient client, string nodeName, Func<(Task NextEviction, RevocableCapacity? Offer)> read,
    TaskSupervisor tasks, TimeProvider time, ILogger logger) : IAgentComponent
{
    // Smaller changes are noise, however little is offered.
    private const long CpuStepMilli = 50, MemoryStepBytes = 32 << 20;

    private static readonly TimeSpan Interval = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan RetryInterval = TimeSpan.FromSeconds(10);

    private volatile Node? _node;
    private RevocableCapacity? _reported;
    private long _reportedAt;

    public void Start() => tasks.Run("revocable-capacity", RunAsync);

    /// <summary>Updates the cached Node. Nothing is written before the first call, when the node is ours.</summary>
    public void OnNodeChanged(Node node) => _node = node;

    /// <summary>Returns whether an offer has shrunk by a tenth or doubled, or the report needs its refresh.</summary>
    public static bool IsDue(RevocableCapacity reported, TimeSpan age, RevocableCapacity offer)
    {
        static bool Differs(long before, long now, long step) =>
            before - now > Math.Max(step, before / 10) || now - before > Math.Max(step, before);
        return age >= RevocableCapacity.RefreshInterval || Differs(reported.CpuMilli, offer.CpuMilli, CpuStepMilli)
            || Differs(reported.MemoryBytes, offer.MemoryBytes, MemoryStepBytes);
    }

    /// <summary>Reports periodically, and at once after an eviction, before its replacement is scheduled.</summary>
    private async Task RunAsync(CancellationToken cancellationToken)
    {
        while (!cancellationToken.IsCancellationRequested)
        {
            var (eviction, offer) = read();
            await ReportAsync(offer, cancellationToken);
            await Task.WhenAny(eviction, time.WaitForRoundAsync(Interval, cancellationToken));
        }
    }

    /// <param name="offer">Null to offer nothing.</param>
    public async Task ReportAsync(RevocableCapacity? offer, CancellationToken cancellationToken)
    {
        if (_node is not { } node) return;
        if (offer is null or { CpuMilli: < CpuStepMilli, MemoryBytes: < MemoryStepBytes }) offer = null;
        if (!MustReport(node, offer)) return;
        var annotations = new JsonObject { [RevocableCapacity.Annotation] = offer?.ToString() };
        var patch = new JsonObject { ["metadata"] = new JsonObject { ["annotations"] = annotations } };
        try
        {
            var patched = await client.MergePatchAsync(new(Node.Resource, null, nodeName), patch, cancellationToken);
            _node = patched.As<Node>();
            _reported = offer;
            _reportedAt = time.GetTimestamp();
        }
        catch (Exception failure) when (failure is ApiException or HttpRequestException or IOException)
        {
            logger.LogWarning("cannot report the revocable capacity: {Reason}; retrying", failure.Message);
            await Task.Delay(RetryInterval, time, cancellationToken);
        }
    }

    private bool MustReport(Node node, RevocableCapacity? offer)
    {
        var isPublished = node.Metadata.Annotations?.ContainsKey(RevocableCapacity.Annotation) == true;
        if (!isPublished) return offer is not null;
        if (offer is null || _reported is null) return true;
        return IsDue(_reported, time.GetElapsedTime(_reportedAt), offer);
    }
}
