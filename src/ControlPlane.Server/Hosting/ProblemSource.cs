using ControlPlane.ApiServer.Authentication;
using ControlPlane.ApiServer.Hosting;
using ControlPlane.ApiServer.Live;
using ControlPlane.Health.Objects;
using ControlPlane.Health.Surveys;
using ControlPlane.Platform;

namespace ControlPlane.Server.Hosting;

/// <summary>A server's one watch of the cluster's problems, for the dashboard, the API and the hub.</summary>
internal sealed class ProblemSource(
    ApiServerHost api, IServerHealth server, SurveyMonitor surveys, TaskSupervisor tasks)
{
    // Some problems begin or end by the passing of time, without a change to any object.
    private static readonly TimeSpan SnapshotAgeMax = TimeSpan.FromSeconds(15);

    // A host that does not respond delays the survey, and must not delay the other problems as much.
    private static readonly TimeSpan SurveyTimeout = TimeSpan.FromSeconds(3);
    private static readonly TimeSpan SurveyPollInterval = TimeSpan.FromMilliseconds(100);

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
        return async (@namespace, about, cancellationToken) =>
        {
            await Watch.WhenListedAsync(cancellationToken);
            if (user.IsAdministrator && @namespace is null && about is null) await SurveyAsync(cancellationToken);
            return view.Of(Watch.Snapshot(SnapshotAgeMax), @namespace, about);
        };
    }

    private Task<bool> SurveyAsync(CancellationToken cancellationToken)
    {
        surveys.Request();
        return Poll.UntilAsync(() => Task.FromResult(HasSurvey()),
            SurveyPollInterval, SurveyTimeout, TimeProvider.System, cancellationToken);
    }

    private bool HasSurvey()
    {
        if (surveys.Latest is null) return false;
        var included = Watch.Snapshot().UnwatchedProblems.Select(problem => problem.Id);
        return !surveys.Confirmed.ExceptBy(included, problem => problem.Id).Any();
    }
}
