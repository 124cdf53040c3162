using ControlPlane.Apps.Following;
using ControlPlane.Databases.Objects;

namespace ControlPlane.Apps.Databases;

/// <summary>Schedules the backups of a running database, and warns if they do not work.</summary>
internal sealed class DatabaseBackups(
    ReleaseContext context, DatabaseObjects database, Func<CancellationToken, Task> keepLock)
{
    /// <summary>Sets the schedule even without a destination, so that backups start once there is one.</summary>
    public async Task ScheduleAsync(CancellationToken stop)
    {
        var backups = new BackupRequests(context.Store, database.Claim, keepLock);
        var schedule = database.BackupSchedule;
        var engine = database.Engine.Name;
        string? problem;
        try
        {
            problem = schedule is null ? null : await backups.CheckAsync(engine, schedule, context.Out, stop);
            await backups.ScheduleAsync(schedule, stop);
        }
        catch (ApiException rejected) when (rejected.Status.Code is 403 or 404)
        {
            problem = rejected.Message;
        }

        if (problem is not null) context.Error.WriteLine($"warning: {engine} is not backed up: {problem}");
    }
}
