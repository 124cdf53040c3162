using ControlPlane.Api.Errors;
using ControlPlane.Api.Kinds.Deployments;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Apps.Sessions;
using ControlPlane.Apps.Versions;
using ControlPlane.Cli;
using ControlPlane.Client.Http;
using ControlPlane.Platform;

namespace ControlPlane.Apps.Operations;

/// <summary><c>controlplane app logs</c>: prints the logs of an app's pods, each line after its pod's name.</summary>
internal static class AppLogs
{
    public static async Task PrintAsync(AppSession app, string? only, bool follows, long tail, CancellationToken stop)
    {
        // A first deploy that failed has pods, but no release.
        if (!(await ContainersAsync()).Any())
        {
            var version = (await app.Store.CurrentAsync(stop)).Version;
            string[] known = [.. version.Processes.Keys, .. version.Settings.Databases.Select(one => one.Engine.Name)];
            if (only is not null && !known.Contains(only)) throw AppReports.NoProcess(only, known);
        }

        var output = app.Terminal.Out.Unescaped;
        var streams = new Dictionary<string, Task>();
        long? lines = tail;
        await Poll.UntilAsync(
            OpenNewAsync, TimeSpan.FromSeconds(1), Timeout.InfiniteTimeSpan, TimeProvider.System, stop);

        async Task<IEnumerable<(Pod Pod, ContainerStatus Status)>> ContainersAsync() =>
            from pod in (await app.Store.ListAsync(Pod.Resource, stop)).Select(one => one.As<Pod>())
            from status in pod.Status.ContainerStatuses
            where pod.Status.Phase != PodPhase.Pending && status.Name == (only ?? status.Name)
            where status.Name == pod.Metadata.Labels?.GetValueOrDefault(AppVersion.ProcessLabel)
                || (only is not null && only == pod.Metadata.Labels?.GetValueOrDefault(AppLabels.Database))
            select (pod, status);

        async Task<bool> OpenNewAsync()
        {
            foreach (var (pod, status) in await ContainersAsync())
            {
                // Each restart has a log of its own.
                var run = $"{pod.Metadata.Uid}/{status.RestartCount}";
                if (!streams.TryGetValue(run, out var stream))
                {
                    streams[run] = stream = CopyAsync(pod.Metadata.Name, new(status.Name, follows, TailLines: lines));
                }

                if (!follows || stream.IsFaulted) await stream;
            }

            // The tail applies only to the past. Containers that start later are printed from their first line.
            lines = null;
            return !follows;
        }

        async Task CopyAsync(string pod, LogQuery query)
        {
            try
            {
                using var log =
                    new StreamReader(await app.Cluster.Logs.OpenAsync(app.Store.Namespace, pod, query, stop));
                var prefix = app.Terminal.Colorize($"{pod} |", Color.Cyan);
                while (await log.ReadLineAsync(stop) is { } line) output.WriteLine($"{prefix} {line}");
            }
            catch (Exception failure) when (failure is IOException or ApiException { Status.Code: not 403 })
            {
                app.Terminal.Error.WriteLine($"warning: cannot read the log of pod/{pod}: {failure.Message}");
            }
        }
    }
}
