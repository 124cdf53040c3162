using System.Text.Json.Nodes;
using ControlPlane.Agent.Devices;
using ControlPlane.Agent.Lifecycle;
using ControlPlane.Agent.Pods;
using ControlPlane.Api.Kinds.Jobs;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Quantities;
using ControlPlane.Client.Http;

namespace ControlPlane.Agent.Results;

/// <summary>Adds each finished task's files to the <see cref="ResultStore"/>, and deletes them with its Job.</summary>
/// <param name="server">Null if the agent has no HTTP connection.</param>
internal sealed class ResultRetention(
    ResultStore store, string data, ApiConnection? server, IPodEventRecorder events, TaskSupervisor tasks)
    : IAgentComponent
{
    private const string TaskName = "job-results";

    private static readonly TimeSpan Interval = TimeSpan.FromSeconds(30);

    public void Start()
    {
        tasks.ForEach(TaskName, [store], _ => "results", one => one.Load());
        tasks.Every(TaskName, Interval, stopping => tasks.ForEachAsync(
            TaskName, store.Expired().GroupBy(old => old.Namespace, old => old.Result), team => team.Key,
            team => ExpireAsync(team.Key, team, stopping)));
    }

    /// <summary>See <see cref="PodAdmitter.Check"/>.</summary>
    public PodRejection? Check(Pod pod)
    {
        if (store.CheckSpace(pod) is not { } rejection) return null;
        var full = store.FullNamespaces().Select(name => $"{name} ({ByteSize.Format(store.UsedBytes(name))})");
        events.RecordNodeWarning(rejection.Reason, "The node rejects tasks, because job results fill their space. At "
            + $"the limit: {string.Join(", ", full.DefaultIfEmpty("no single namespace"))}; see --job-results-size");
        return rejection;
    }

    /// <summary>See <see cref="PodRunner.OnEnding"/>. A task whose files cannot be stored fails.</summary>
    public PodState Observe(Pod pod, PodState state)
    {
        if (store.OutputOf(pod) is not { } output) return state;
        var gpus = DeviceAllocator.GpusOf(data, pod.Metadata.Uid);
        if (gpus != state.Gpus) state = state with { Gpus = gpus };

        // The purpose of such an eviction is to free the space.
        var isEvicted = state.FailedBy == StopCause.DiskShort;
        var hasSucceeded = PodStatusDocument.PhaseOf(pod, state) == PodPhase.Succeeded;
        try
        {
            if (!isEvicted)
            {
                store.Add(pod, hasSucceeded && !pod.Metadata.IsBeingDeleted);
                return state;
            }

            var lost = ResultFiles.DescribeAll(output, new PodDirectory(data, pod.Metadata.Uid).TaskChanges);
            return lost is null ? state : state with { FilesNotKept = lost };
        }
        catch (Exception failure) when (failure is IOException or UnauthorizedAccessException)
        {
            tasks.Report(TaskName, failure, pod.Metadata.Name);
            state = state with { FilesNotKept = $"the node could not store them: {failure.Message}" };
            if (!hasSucceeded) return state;
            return state with { FailedBy = StopCause.DiskShort, EvictionMessage = "Its files could not be stored." };
        }
    }

    /// <summary>
    /// Deletes the expired results whose Job is gone. A Job's time to live counts from its own end, which can be long
    /// after that of a task. If the server does not list the Jobs, this throws and deletes nothing.
    /// </summary>
    public async Task ExpireAsync(string @namespace, IEnumerable<TaskResult> expired, CancellationToken stopping)
    {
        List<string> jobs = [];
        if (server is not null)
        {
            var path = TaskSource.Path + QueryString.Of(("namespace", @namespace));
            var listing = await server.FetchAsync(HttpMethod.Get, path, cancellationToken: stopping);
            jobs = JsonNode.Parse(listing).Texts("jobs");
        }

        foreach (var result in expired.Where(one => !jobs.Contains($"{one.JobUid}"))) store.Delete(@namespace, result);
    }
}
