using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.Apps;
using ControlPlane.Api.Kinds.Ingresses;
using ControlPlane.Apps.Releases;
using ControlPlane.Apps.Requests;
using ControlPlane.Apps.Settings;
using ControlPlane.Apps.Versions;
using ControlPlane.Cli.Apps.Sessions;

namespace ControlPlane.Cli.Apps.Operations;

/// <summary><c>controlplane app domains</c>: lists and changes the hosts of an app, without a build.</summary>
internal static class AppDomains
{
    public static async Task ListAsync(AppSession app, bool isJson, CancellationToken stop)
    {
        var hosts = await HostsAsync(app.Store, stop);
        var document = new JsonObject();
        document.SetTexts("items", hosts);
        if (isJson) app.Terminal.Out.WriteJson(document);
        else app.Terminal.Out.WriteLines(hosts);
    }

    public static Task AddAsync(AppSession app, string[] hosts, CancellationToken stop) =>
        ChangeAsync(app, $"Add {string.Join(", ", hosts)}", old => [.. old.Union(hosts)], stop);

    public static Task RemoveAsync(AppSession app, string[] hosts, CancellationToken stop) =>
        ChangeAsync(app, $"Remove {string.Join(", ", hosts)}", old =>
        {
            if (hosts.Except(old).FirstOrDefault() is { } unknown)
            {
                throw new UserException($"the app has no host {unknown}; it has: {string.Join(", ", old)}");
            }

            List<string> rest = [.. old.Except(hosts)];
            return rest.Count > 0 ? rest : throw new UserException("an app needs a host; add another one first");
        }, stop);

    // A release checks that the hosts are free, and that the app accepts a new first one. Otherwise no pod changes.
    private static async Task ChangeAsync(
        AppSession app, string description, Func<List<string>, List<string>> change, CancellationToken stop)
    {
        var store = app.Store;
        await store.CurrentAsync(stop);
        app.NameTarget();
        var release = await app.NewRequests().RunAsync(async () =>
        {
            var hosts = change(await HostsAsync(store, stop));
            RequireKeptByDeploy((await store.CurrentAsync(stop)).Version with { Hosts = hosts });
            return new AppWrite(new() { Action = AppAction.Configure, Description = description, Hosts = [.. hosts] });
        }, stop);
        await app.AnnounceAsync(release, stop);
    }

    /// <exception cref="UserException">The app's file lists other hosts, which its next deploy restores.</exception>
    public static void RequireKeptByDeploy(AppVersion changed)
    {
        if (changed.Settings.Hosts is not [_, ..] declared || declared.ToHashSet().SetEquals(changed.Hosts)) return;
        throw new UserException($"{Appfile.FileName} lists the app's hosts, so the next deploy would undo this; write "
            + $"`hosts: [{string.Join(", ", changed.Hosts)}]` there, and deploy");
    }

    public static async Task<List<string>> HostsAsync(AppStore store, CancellationToken stop) =>
        AppVersion.HostsOf((await IngressAsync(store, stop)).ToDocument());

    /// <exception cref="UserException">The app has none.</exception>
    public static async Task<ResourceObject> IngressAsync(AppStore store, CancellationToken stop)
    {
        if (await store.FindOwnAsync(store.KeyOf(IngressView.Resource), stop) is { } ingress) return ingress;
        await store.CurrentAsync(stop);
        throw new UserException($"{store.Name} has no Ingress, and so no hosts; deploy it with a web process");
    }
}
