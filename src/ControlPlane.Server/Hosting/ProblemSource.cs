using ControlPlane.ApiServer.Authentication;
using ControlPlane.ApiServer.Hosting;
using ControlPlane.ApiServer.Live;
using ControlPlane.Health.Objects;
using ControlPlane.Health.Problems;
using ControlPlane.Health.Surveys;

namespace ControlPlane.Server.Hosting;

/// <summary>A server's one watch of the cluster's problems, for the dashboard, the API and the hub.</summary>
internal sealed class ProblemSource(
    ApiServerHost api, IServerHealth server, SurveyMonitor surveys, TaskSupervisor tasks)
{
    // Some problems begin or end by the passing of time, without a change to any object.
    private static readonly TimeSpan SnapshotAgeMax = TimeSpan.FromSeconds(2);

    // A host that does not respond delays the survey by ten seconds or more. A known outage must not wait for that.
    private static readonly TimeSpan SurveyTimeout = TimeSpan.FromSeconds(20);
    private static readonly TimeSpan SurveyTimeoutInOutage = TimeSpan.FromSeconds(3);

    private static readonly TimeSpan ListPollInterval = TimeSpan.FromMilliseconds(20);

    private readonly Lazy<ClusterWatch> _watch = new(() =>
    {
        // The watch outlives the request that starts it, and must not join its trace.
        using var detached = ExecutionContext.SuppressFlow();
        return new ClusterWatch(api.Client, () => api.Kinds, server, TimeProvider.System, tasks);
    });

    /// <summary>Starts at its first use, so that a server without readers keeps no snapshot.</summary>
    public ClusterWatch Watch => _watch.Value;

    public ProblemReader ReaderFor(Caller caller)
    {
        var user = new DashboardUser(api, caller);
        var view = new VisibleProblems(user);
        var isFirst = true;
        return async (@namespace, about, cancellationToken) =>
        {
            // Without a quorum nothing can be listed, and the report says so.
            await Poll.UntilAsync(() => Task.FromResult(Watch.IsListed || api.StaleReason is not null),
                ListPollInterval, Timeout.InfiniteTimeSpan, TimeProvider.System, cancellationToken);
            if (user.IsAdministrator && @namespace is null && about is null)
            {
                if (isFirst) await RefreshSurveyAsync(cancellationToken);
                else surveys.Request();
            }

            isFirst = false;
            Watch.ReadServer();
            return view.Of(Watch.Snapshot(SnapshotAgeMax), @namespace, about);
        };
    }

    private Task RefreshSurveyAsync(CancellationToken cancellationToken)
    {
        Watch.ReadServer();
        var problems = Watch.Snapshot(SnapshotAgeMax).Problems;
        var isOutage = problems.Any(problem => problem is { Rank: <= ProblemRank.WritesRejected, SurveyId: null });
        return surveys.RefreshAsync(isOutage ? SurveyTimeoutInOutage : SurveyTimeout, cancellationToken);
    }
}
