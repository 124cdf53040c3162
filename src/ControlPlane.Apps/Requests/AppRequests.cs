using ControlPlane.Api.Kinds.Apps;
using ControlPlane.Api.Rules;
using ControlPlane.Apps.Planning;
using ControlPlane.Apps.Releases;
using ControlPlane.Apps.Versions;
using ControlPlane.Databases.Running;

namespace ControlPlane.Apps.Requests;

/// <summary>What a command asks of an App.</summary>
/// <param name="Spec">For a deploy. Any other request leaves the spec alone.</param>
internal sealed record AppWrite(AppRequest Request, AppSpec? Spec = null);

/// <summary>Writes a request to an App, and follows it, for a command or the dashboard (ADR 137).</summary>
/// <param name="timeout">For an earlier operation, and for each wait of this one.</param>
internal sealed class AppRequests(AppStore store, ReleaseReport report, TimeSpan timeout)
{
    private static readonly WriteQuery Query = new("controlplane-deploy");

    // A server that has never responded is more likely a wrong address than an election.
    private bool _hasConnected;

    public AppStore Store => store;

    private static TimeProvider Time => TimeProvider.System;

    private ResourceKey Key => store.KeyOf(App.Resource);

    /// <summary>Returns the operation once it has succeeded.</summary>
    /// <param name="prepare">Called while no other operation runs, and again if one has come first.</param>
    /// <exception cref="UserException">It has failed, or has not begun in time.</exception>
    public async Task<AppOperation> RunAsync(Func<Task<AppWrite>> prepare, CancellationToken stop)
    {
        var id = DatabaseRunner.NewToken(16);
        var started = Time.GetTimestamp();
        while (true)
        {
            var stored = await WaitUntilIdleAsync(stop);
            var before = stored?.As<App>();

            // A write whose response was lost may have succeeded late.
            if (FindOperation(before, id) is { } earlier) return await report.EndAsync(earlier, stop);
            var change = await prepare();
            var request = change.Request with
            {
                Id = id,
                Token = before?.Status.RequestToken,
                Description = change.Request.Description is { } text ? Shorten(text) : null,
                TimeoutSeconds = (long)Math.Min(Math.Ceiling(timeout.TotalSeconds), AppRules.TimeoutSecondsMax),
            };
            try
            {
                var written = await TryWriteAsync(stored, change with { Request = request }, stop);
                if (await FollowAsync(id, now => IsPending(now, request, before), stop) is { } result)
                {
                    RequireOwnSpec(written, result);
                    return await report.EndAsync(result, stop);
                }
            }
            catch (OperationCanceledException) when (stop.IsCancellationRequested)
            {
                report.Interrupt();
                throw;
            }

            if (Time.GetElapsedTime(started) > timeout) throw StillRunning();
            await Task.Delay(AppStore.PollInterval, Time, stop);
        }
    }

    public Task<AppOperation> RunAsync(AppRequest request, CancellationToken stop) =>
        RunAsync(() => Task.FromResult(new AppWrite(request)), stop);

    /// <summary>Follows an operation that the controller is about to start by itself.</summary>
    public async Task<AppOperation> FollowAsync(string id, CancellationToken stop) =>
        await report.EndAsync(await FollowAsync(id, _ => true, stop) ?? throw store.NoRelease(), stop);

    /// <summary>Stops the running operation, and returns it once it has ended.</summary>
    public async Task<AppOperation> AbortAsync(CancellationToken stop)
    {
        var app = await store.Client.RetryOnConflictAsync(Key, async stored =>
        {
            if (stored?.As<App>() is not { Status.Operation: { } running } found)
            {
                throw new UserException($"no release of {store.Name} is running; to go back, use `app rollback`");
            }

            if (running.Stage == AppStage.Migrating)
            {
                throw new UserException("the release is in its migration; wait, or stop that with: controlplane "
                    + $"delete job/{MigrationSteps.JobNameOf(store.Name)} -n {store.Namespace}");
            }

            var abort = new AppRequest { Action = AppAction.Abort, Id = running.Id, Token = found.Status.RequestToken };
            await WriteAsync(stored, new(abort), Query, stop);
            return found;
        }, stop);
        var id = app.Status.Operation!.Id;
        var ended = await Poll.UntilAsync(async () => (await ReadAsync(stop))?.As<App>().Status,
            status => status?.Operation?.Id != id, AppStore.PollInterval, timeout, Time, stop);
        return ended?.History.LastOrDefault(one => one.Id == id)
            ?? throw new UserException($"the release has not ended yet; see `controlplane get app {store.Name}`");
    }

    /// <summary>Has the server judge a deploy, and changes nothing.</summary>
    public Task CheckAsync(AppSpec spec, CancellationToken stop) => store.Client.RetryOnConflictAsync(Key, stored =>
    {
        var request = new AppRequest { Action = AppAction.Deploy, Token = stored?.As<App>().Status.RequestToken };
        return WriteAsync(stored, new(request, spec), Query with { DryRun = true }, stop);
    }, stop);

    /// <summary>Lists a deploy that has no image among the failed ones, unless the app is new or busy.</summary>
    public async Task ReportFailureAsync(string description, string failure, CancellationToken stop)
    {
        var stored = await store.Client.FindAsync(Key, stop);
        if (stored?.As<App>() is not { } app || !AppProgress.IsIdle(app)) return;
        var request = new AppRequest
        {
            Action = AppAction.Report,
            Token = app.Status.RequestToken,
            Description = Shorten(description),
            Failure = Shorten(failure.Split('\n')[0]),
        };
        await WriteAsync(stored, new(request), Query, stop);
        await WaitUntilIdleAsync(stop, isSilent: true);
    }

    /// <returns>Null if there is no App.</returns>
    public async Task<ResourceObject?> WaitUntilIdleAsync(CancellationToken stop, bool isSilent = false)
    {
        var stored = await Poll.UntilAsync(() => ReadAsync(stop), IsIdle, AppStore.PollInterval, timeout, Time, stop);
        return IsIdle(stored) ? stored : throw StillRunning();

        bool IsIdle(ResourceObject? now)
        {
            var app = now?.As<App>();
            if (!isSilent && app?.Status.Operation is { } other) report.WaitFor(other);
            return app is null || AppProgress.IsIdle(app);
        }
    }

    private UserException StillRunning() =>
        new($"another release of {store.Name} is still running; try again later, or run `controlplane app abort`");

    private static string Shorten(string text) => Excerpt.Of(text, AppRules.TextLengthMax / 2);

    private static AppOperation? FindOperation(App? app, string id) =>
        app?.Status.History.Prepend(app.Status.Operation).LastOrDefault(one => one?.Request.Id == id);

    // Someone else's request may have taken the token, or a tool may have removed this one before it was seen.
    private static bool IsPending(App app, AppRequest request, App? before)
    {
        var status = app.Status;
        var isOpen = status.RequestToken == request.Token;
        if (app.Spec.Request?.Id == request.Id && isOpen) return true;
        var isOvertaken = status.History.Prepend(status.Operation).Any(one => one?.Request.Token == request.Token);
        if (isOvertaken || !(status.RequestCount > (before?.Status.RequestCount ?? 0) + 1)) return false;
        throw new UserException("later changes have displaced the result of this one; see `controlplane app releases`");
    }

    private static void RequireOwnSpec(ResourceObject? written, AppOperation result)
    {
        if (written is null || result.SpecDigest is null) return;
        if (result.SpecDigest == AppSpecs.DigestOf(written.As<App>().Spec)) return;
        throw new UserException("another spec has replaced this one before its release began; deploy again");
    }

    /// <returns>Null if it was not stored, or that is unknown.</returns>
    private async Task<ResourceObject?> TryWriteAsync(ResourceObject? stored, AppWrite change, CancellationToken stop)
    {
        try
        {
            return await WriteAsync(stored, change, Query, stop);
        }
        catch (Exception failure) when (failure is ApiException { Status.Code: 409 } || IsPassing(failure))
        {
            return null;
        }
    }

    private async Task<ResourceObject> WriteAsync(
        ResourceObject? stored, AppWrite change, WriteQuery query, CancellationToken stop)
    {
        if (stored is null && change.Spec is null) throw store.NoRelease();
        var document = stored?.ToDocument() ?? AppSpecs.ManifestOf(change.Spec!, store.Name);
        if (change.Spec is { } spec) document["spec"] = AppSpecs.ToJson(spec);
        document.ObjectOrNew("spec").Restore("request", AppSpecs.ToJson(new() { Request = change.Request }));
        var body = JsonBytes.Of(document);
        return stored is not null ? await store.Client.UpdateAsync(Key, null, body, query, stop)
            : await store.Client.CreateAsync(App.Resource, store.Namespace, body, query, stop);
    }

    /// <param name="isPending">Whether an operation that has not begun still will.</param>
    /// <returns>Null if it will not.</returns>
    private async Task<AppOperation?> FollowAsync(string id, Func<App, bool> isPending, CancellationToken stop)
    {
        var started = Time.GetTimestamp();
        var hasBegun = false;
        while (true)
        {
            var app = (await ReadAsync(stop))?.As<App>();
            var operation = FindOperation(app, id);
            if (operation is not null && operation.Id != app!.Status.Operation?.Id) return operation;
            hasBegun |= operation is not null;
            if (hasBegun && app is not { Metadata.IsBeingDeleted: false })
            {
                throw new UserException($"the app {store.Name} was deleted during the release");
            }

            if (operation is not null) await report.ShowAsync(operation, app!.Status.Message, stop);
            else if (app is null || !isPending(app)) return null;
            else if (Time.GetElapsedTime(started) > timeout)
            {
                throw new UserException($"--timeout {Durations.Exact(timeout)} has passed, and the release has not "
                    + "begun. It stays requested; see `controlplane status`");
            }

            await Task.Delay(AppStore.PollInterval, Time, stop);
        }
    }

    // The release outlasts an election and the loss of a server, so its requester does too.
    private async Task<ResourceObject?> ReadAsync(CancellationToken stop)
    {
        var started = Time.GetTimestamp();
        while (true)
        {
            try
            {
                var found = await store.Client.FindAsync(Key, stop);
                _hasConnected = true;
                return found;
            }
            catch (Exception error) when (_hasConnected && IsPassing(error) && Time.GetElapsedTime(started) < timeout)
            {
                await Task.Delay(AppStore.PollInterval * 5, Time, stop);
            }
        }
    }

    private static bool IsPassing(Exception failure) =>
        failure is ApiException { Status.Code: 429 or >= 502 } or IOException or HttpRequestException;
}
