using ControlPlane.Api.Kinds.Secrets;
using ControlPlane.Client.Informers;
using ControlPlane.Controllers.Runtime;
using ControlPlane.Health.Objects;
using ControlPlane.Health.Surveys;

namespace ControlPlane.Server.Notifications;

/// <summary>Watches the cluster's problems during one leadership term, while a webhook is set.</summary>
/// <param name="kinds">Returns the kinds that are currently served.</param>
internal sealed class NotificationController(
    ControllerContext context, IServerHealth server, SurveyMonitor surveys, Func<ResourceRegistry> kinds) : IController
{
    private static readonly TimeSpan CheckInterval = TimeSpan.FromSeconds(1);

    // Some problems begin or end by the passing of time, without a change to any object.
    private static readonly TimeSpan SnapshotAgeMax = TimeSpan.FromMinutes(1);

    private readonly Informer _secrets = context.Informers.For(Secret.Resource);

    public string Name => "notifications";

    public async Task RunAsync(CancellationToken stop)
    {
        await using var tasks = new TaskSupervisor(context.Logger, context.Time);
        tasks.Every(Name, CheckInterval, ServeTargetAsync);
        await Task.Delay(Timeout.InfiniteTimeSpan, stop);
    }

    private NotificationTarget? FindTarget() => NotificationTarget.Of(
        _secrets.Cache.Get(NotificationTarget.Key.Namespace, NotificationTarget.Key.Name)?.As<Secret>());

    // Returns when the target changes.
    private async Task ServeTargetAsync(CancellationToken stop)
    {
        if (FindTarget() is not { } target) return;
        using var webhook = OutboundUrl.At(target.Url, context.Time);
        using var heartbeat = target.Heartbeat is { } url ? OutboundUrl.At(url, context.Time) : null;
        var notifier = await Notifier.ResumeAsync(target, context.Client, webhook, context.Time, context.Logger, stop);
        notifier.Heartbeat = heartbeat;
        await using var watches = new TaskSupervisor(context.Logger, context.Time);
        var cluster = new ClusterWatch(context.Client, kinds, server, context.Time, watches);
        await cluster.WhenListedAsync(stop);
        var snapshot = cluster.Snapshot();
        var report = Recovery.ReportOf(snapshot);
        while (FindTarget() == target)
        {
            surveys.Request();
            var latest = cluster.Snapshot(SnapshotAgeMax);
            if (latest != snapshot) report = Recovery.ReportOf(latest);
            snapshot = latest;
            await notifier.NotifyAsync(report, surveys.Latest, stop);
            await context.Time.WaitForRoundAsync(CheckInterval, stop);
        }
    }
}
