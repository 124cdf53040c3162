using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Apps.Locking;
using ControlPlane.Apps.Settings;
using ControlPlane.Apps.Versions;

namespace ControlPlane.Apps.Following;

/// <summary>Waives the HTTP check for an app that predates it, while the running version fails it too.</summary>
internal static class CheckWaiver
{
    // Well below the duration of the lock, which is not renewed meanwhile.
    private static readonly TimeSpan Timeout = ReleaseLock.Duration / 2;

    /// <returns>The version, without <see cref="AppVersion.CheckedHost"/> if the check is waived.</returns>
    public static async Task<AppVersion> ApplyAsync(ReleaseContext context, AppVersion version, CancellationToken stop)
    {
        var settings = version.Settings.Of(Procfile.Web);
        if (version is not { HasWeb: true, CheckedHost: { } host }) return version;
        if (version.Defaults.RequiresHttpCheck || settings.IsCheckDisabled) return version;
        var running = (await context.Store.ListAsync(Pod.Resource, stop)).Select(one => one.As<Pod>()).FirstOrDefault(
            pod => pod is { IsReady: true, IsAlive: true }
                && pod.Metadata.Labels?.GetValueOrDefault(AppVersion.ProcessLabel) == Procfile.Web);
        if (running is null) return version;

        var request = new StartupRequest(host.Replace("*", "www"), settings.HealthPath ?? "/");
        var reply = await SendAsync(context, running, request, stop);
        var failsProbe = settings.HealthPath is not null && reply.Status == 400;
        if (reply.Status is { } status && StartupRequest.Accepts(status) && !failsProbe) return version;

        // Its agent has seen such a pod pass.
        if (reply.IsUnreachable && StartupRequest.Of(running) is not null) return version;
        context.Error.WriteLine($"warning: the new web pods are not checked, because GET {request.Path} fails for the "
            + $"running version too ({reply.Text}); set processes.web.health in {Appfile.FileName} to a path or false");
        return version with { CheckedHost = null };
    }

    private static async Task<PodReply> SendAsync(
        ReleaseContext context, Pod pod, StartupRequest request, CancellationToken stop)
    {
        var port = pod.Spec.Containers.SelectMany(container => container.Ports)
            .FirstOrDefault(one => one.Name == StartupRequest.PortName);
        if (context.Requester is null || port is null) return new(null, "it is unreachable") { IsUnreachable = true };
        using var limit = CancellationTokenSource.CreateLinkedTokenSource(stop);
        limit.CancelAfter(Timeout);
        try
        {
            return await context.Requester(pod, port.Port, request, limit.Token);
        }
        catch (OperationCanceledException) when (!stop.IsCancellationRequested)
        {
            return new(null, $"no response in {Timeout.TotalSeconds} s");
        }
    }
}
