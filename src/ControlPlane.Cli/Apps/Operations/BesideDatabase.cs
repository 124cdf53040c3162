using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.PersistentVolumeClaims;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Kinds.StatefulSets;
using ControlPlane.Api.Kinds.VolumeCopies;
using ControlPlane.Apps.Releases;
using ControlPlane.Cli.Runtime.Follow;
using ControlPlane.Databases.Engines;
using ControlPlane.Databases.Objects;

namespace ControlPlane.Cli.Apps.Operations;

/// <summary>
/// A restored copy of PostgreSQL that runs beside the live database, which it never changes. It accepts no connection
/// from another pod, and is deleted with the live database's claim.
/// </summary>
internal sealed class BesideDatabase(DatabaseSession live, CancellationToken stop)
{
    private AppStore Store => live.App.Store;

    private string SetName => DatabaseObjects.NameOf(Store.Name, live.Engine);

    private ResourceKey PodKey => Store.KeyOf(Pod.Resource, $"{SetName}-beside");

    private ResourceKey ClaimKey => Store.KeyOf(PersistentVolumeClaim.Resource, $"{live.Claim}.beside");

    /// <summary>Replaces any earlier copy.</summary>
    /// <param name="backup"><c>[NAMESPACE/]NAME</c>.</param>
    public async Task OpenAsync(string backup)
    {
        var app = live.App;
        var claim = await Store.Client.GetAsync<PersistentVolumeClaim>(Store.Namespace, live.Claim, stop);
        var dependent = PreviousClaim.DocumentOf(claim, volumeName: null).Metadata();
        dependent.Remove("name");
        var pod = await NewPodAsync();
        pod.Metadata()["ownerReferences"] = dependent["ownerReferences"]!.DeepClone();
        await CloseAsync();
        await Store.CreateAsync(Pod.Resource, pod, stop, isDryRun: true);

        var spec = DatabaseSession.RestoreSpecOf(ClaimKey.Name, backup);
        spec["size"] = claim.Spec.Resources.Requests!["storage"];
        await VolumeCopyFollower.CopyAsync(app.Cluster, VolumeRestore.Resource, spec, null, app.Terminal, stop);
        await Store.Client.MergePatchAsync(ClaimKey, new() { ["metadata"] = dependent.DeepClone() }, stop);
        await Store.CreateAsync(Pod.Resource, pod, stop);
        await WaitAsync();
        app.Terminal.Out.WriteLine("Opened a copy. Query it with `controlplane app db shell postgres --beside`, and "
            + "delete it with `controlplane app db close postgres`");
    }

    public async Task<int> ShellAsync(string[] arguments)
    {
        await WaitAsync();
        return await live.ShellInAsync(PodKey, arguments, stop);
    }

    public async Task CloseAsync()
    {
        if (await Store.FindOwnAsync(PodKey, stop) is not null) await Store.DeleteAsync(PodKey, stop);
        await Store.DeleteAsync(ClaimKey, stop);
        var isGone = await Poll.UntilAsync(async () => await Store.Client.FindAsync(ClaimKey, stop) is null,
            AppStore.PollInterval * 2, live.App.Timeout, TimeProvider.System, stop);
        if (!isGone) throw new UserException($"claim {ClaimKey.Name} is still in use; try again once it is gone");
    }

    // Without the database's label, which its Service selects.
    private async Task<JsonObject> NewPodAsync()
    {
        var set = (await Store.Client.GetAsync(Store.KeyOf(StatefulSet.Resource, SetName), stop)).ToDocument();
        if (live.Members is { } members) MemberTemplate.ToSingle(set, members);
        DatabaseTemplate.Update(set, live.Engine);
        var container = DatabaseTemplate.ContainerOf(set, live.Engine);
        DatabaseTemplate.SetVariable(container, DatabaseEngine.ArchiveVariable, "");
        DatabaseTemplate.SetVariable(container, "LISTEN_ADDRESS", "127.0.0.1");
        var spec = set.Object("spec", "template", "spec")!.DeepClone().AsObject();
        var source = new JsonObject { ["claimName"] = ClaimKey.Name };
        ContainerEdits.SetItem(spec, "volumes", "data", "persistentVolumeClaim", source);
        var pod = Store.NewObject(Pod.Resource, PodKey.Name);
        pod.Metadata()["annotations"] = set.At("spec", "template", "metadata", "annotations")!.DeepClone();
        pod["spec"] = spec;
        return pod;
    }

    private async Task WaitAsync()
    {
        var name = live.Engine.Name;
        var pod = await Poll.UntilAsync(() => Store.Client.FindAsync<Pod>(Store.Namespace, PodKey.Name, stop),
            now => now is null || now.IsReady || ProcessState.FailureOf(now, name) is not null,
            AppStore.PollInterval * 2, live.App.Timeout, TimeProvider.System, stop)
            ?? throw new UserException("no copy is open; run `controlplane app db restore postgres --beside`");
        if (pod.IsReady) return;
        var cause = ProcessState.FailureOf(pod, name) ?? ProcessState.WaitingReasonOf(pod, name);
        var log = await live.App.LogOfAsync(pod, name, stop);
        throw new UserException($"pod/{PodKey.Name} has not started: {cause}", log);
    }
}
