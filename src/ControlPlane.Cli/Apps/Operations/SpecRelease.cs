using ControlPlane.Api.Kinds.Apps;
using ControlPlane.Api.Kinds.Ingresses;
using ControlPlane.Apps.Planning;
using ControlPlane.Apps.Requests;
using ControlPlane.Apps.Running;
using ControlPlane.Apps.Versions;
using ControlPlane.Cli.Apps.Sessions;

namespace ControlPlane.Cli.Apps.Operations;

/// <summary>Writes a version as the spec of its App, for a deploy or a promotion.</summary>
internal sealed class SpecRelease(AppSession app, CancellationToken stop)
{
    private readonly AppRequests _requests = app.NewRequests();
    private readonly AppRunner _runner = new(app.Store.Client, TimeProvider.System);

    /// <summary>Makes the controller's first checks with the user's permissions, and changes nothing.</summary>
    public async Task CheckAsync(AppVersion version)
    {
        var spec = await PlainSpecOfAsync(version);
        try
        {
            await _requests.CheckAsync(spec, stop);
        }
        catch (ApiException missing) when (missing.Status is { Code: 404, Details: not { Kind: "namespaces" } })
        {
            throw new UserException("the cluster does not serve the kind App; finish its upgrade, as "
                + "`controlplane status` shows, or deploy with the controlplane of its release");
        }

        var world = await WorldOfAsync(spec);
        var outcome = await _runner.RunAsync(world, ReleaseChecks.Of(world, ReleaseChoice.Of(world)), stop);
        if (outcome.Failure is { } rejection) throw new UserException(rejection);
    }

    /// <summary>Also builds the image that a PostgreSQL with replicas needs, which takes a client.</summary>
    public async Task<AppSpec> SpecOfAsync(AppVersion version)
    {
        var spec = await PlainSpecOfAsync(version);
        if (AppDatabase.AllOf(version).FindAll(one => !one.IsExternal) is not [_, ..] databases) return spec;
        var world = await WorldOfAsync(spec);
        var plan = databases.Select(one => DatabasePlan.Of(world, one)).FirstOrDefault(one => one.NeedsMemberImage);
        if (plan is null) return spec;
        return spec with { PatroniImage = await new MemberPreflight(app, plan.Database, stop).RunAsync() };
    }

    /// <param name="prepare">Called while no other operation runs, and again if one has come first.</param>
    /// <returns>The operation, and the version that it has released.</returns>
    public async Task<(AppOperation Result, AppVersion Version)> RunAsync(
        string description, Func<Task<AppVersion>> prepare)
    {
        AppVersion? version = null;
        var result = await _requests.RunAsync(async () =>
        {
            version = await prepare();
            var request = new AppRequest { Action = AppAction.Deploy, Description = description };
            return new(request, await SpecOfAsync(version));
        }, stop);
        await BackupRequests.CheckAllAsync(app.Store, version!, app.Terminal.Out, app.Terminal.Error, stop);
        return (result, version!);
    }

    private async Task<AppSpec> PlainSpecOfAsync(AppVersion version)
    {
        var ingresses = await app.Store.ListAsync(IngressView.Resource, stop);
        var ingress = ingresses.FirstOrDefault(one => one.Name == version.Name)?.ToDocument();
        return AppSpecs.Of(version, AppVersion.HostsOf(version.IngressOf(ingress)));
    }

    private async Task<AppWorld> WorldOfAsync(AppSpec spec)
    {
        const string Id = "check";
        var stored = await app.Store.FindAppAsync(stop)
            ?? new() { Metadata = new() { Name = app.Store.Name, Namespace = app.Store.Namespace } };
        var request = new AppRequest { Action = AppAction.Deploy, Id = Id };
        var operation = new AppOperation { Id = Id, Request = request, Spec = spec, Stage = AppStage.Checking };
        return await _runner.ReadAsync(stored, operation, stop);
    }
}
