using ControlPlane.Agent.Lifecycle;
using ControlPlane.Agent.Linux;
using ControlPlane.Agent.Pods;
using ControlPlane.Agent.Results;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Quantities;

namespace ControlPlane.Agent.Usage;

/// <summary>
/// Evicts pods that exceed an <c>emptyDir.sizeLimit</c> or an <c>ephemeral-storage</c> limit, with the kubelet's
/// messages. Pods without such limits are not measured.
/// </summary>
/// <param name="data">The absolute path of the agent's data directory.</param>
internal sealed class StorageLimitMonitor(
    PodRunner runner, IHostRuntime runtime, string data, TimeProvider time, TaskSupervisor tasks) : IAgentComponent
{
    private const string TaskName = "storage-limits";
    private const string Resource = "ephemeral-storage";

    // The pause after a round is at least this many times its duration: walking large directories is expensive.
    private const int PauseFactor = 20;

    private static readonly TimeSpan IntervalMin = TimeSpan.FromSeconds(2);

    /// <summary>If set, also bounds the files that running tasks will add to it.</summary>
    public ResultStore? Results { get; init; }

    public void Start() => tasks.Run(TaskName, async stopping =>
    {
        for (var pause = TimeSpan.Zero; ;)
        {
            await Task.Delay(pause > IntervalMin ? pause : IntervalMin, time, stopping);
            var started = time.GetTimestamp();
            var running = runner.Actors.Where(actor => actor.State is { IsOver: false, Stop: null });
            await tasks.ForEachAsync(TaskName, running, actor => actor.Description, async actor =>
            {
                if (await FindExcessAsync(actor, stopping) is not { } message) return;
                runner.Evict(actor, StopCause.DiskShort, message);
            });
            if (Results is not null) LimitOutputs(Results, running);
            pause = time.GetElapsedTime(started) * PauseFactor;
        }
    });

    // Tasks that start below the limit may exceed it, but stored results cannot be reclaimed from a full disk.
    private void LimitOutputs(ResultStore results, IEnumerable<PodActor> running)
    {
        var writers = running.Select(actor => (Actor: actor, Bytes: results.PendingBytesOf(actor.Pod)))
            .Where(one => one.Bytes is not null);
        foreach (var team in writers.GroupBy(one => one.Actor.Pod.Metadata.Namespace!))
        {
            var replacedBytes = team.Sum(one => results.ReplacedBytesOf(one.Actor.Pod));
            var totalBytes = results.UsedBytes(team.Key) - replacedBytes + team.Sum(one => one.Bytes ?? 0);
            if (totalBytes / 2 <= results.LimitBytes) continue;
            runner.Evict(team.MaxBy(one => one.Bytes).Actor, StopCause.DiskShort, "The namespace's results exceed "
                + $"twice this node's limit of {ByteSize.Format(results.LimitBytes)}; write large files to a volume");
        }
    }

    /// <returns>The eviction message, or null if the pod is within its limits.</returns>
    private async Task<string?> FindExcessAsync(PodActor actor, CancellationToken cancellationToken)
    {
        var pod = actor.Pod;
        var directory = new PodDirectory(data, actor.Uid);
        var hasTotal = PodTotals.Limits(pod.Spec).TryGetValue(Resource, out var total) && !total.IsZero;
        long usedBytes = 0;

        // A memory-backed volume is limited by the size of its tmpfs.
        foreach (var volume in pod.Spec.Volumes.Where(volume => volume.EmptyDir is { Medium: not "Memory" }))
        {
            var limit = LimitOf(volume.EmptyDir!.SizeLimit);
            if (limit is null && !hasTotal) continue;
            var bytes = DiskUsage.Of(directory.Volume(volume.Name));
            if (bytes > limit?.Value)
            {
                return $"Usage of EmptyDir volume \"{volume.Name}\" exceeds the limit \"{limit}\". ";
            }

            usedBytes += bytes;
        }

        if (!hasTotal) return null;
        foreach (var (index, attempt) in actor.Running())
        {
            var container = pod.Spec.ContainerAt(index);
            var bytes = await runtime.UsedBytesAsync(pod, index, attempt, cancellationToken);
            if (LimitOf(container.Resources?.Limits?.GetValueOrDefault(Resource)) is { } limit && bytes > limit.Value)
            {
                return $"Container {container.Name} exceeded its local ephemeral storage limit \"{limit}\". ";
            }

            usedBytes += bytes;
        }

        return usedBytes <= total.Value ? null
            : $"Pod ephemeral local storage usage exceeds the total limit of containers {total}. ";
    }

    private static Quantity? LimitOf(string? text) =>
        Quantity.TryParse(text ?? "", out var limit) && limit.Value > 0 ? limit : null;
}
