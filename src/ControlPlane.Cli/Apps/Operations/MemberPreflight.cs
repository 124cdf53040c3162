using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.Apps;
using ControlPlane.Api.Kinds.PersistentVolumeClaims;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Kinds.StatefulSets;
using ControlPlane.Apps.Releases;
using ControlPlane.Cli.Apps.Sessions;
using ControlPlane.Databases.Engines;
using ControlPlane.Databases.Objects;

namespace ControlPlane.Cli.Apps.Operations;

/// <summary>Finds out whether three members can run, and on which image, while the database is unchanged.</summary>
internal sealed class MemberPreflight(AppSession app, DatabaseObjects database, CancellationToken stop)
{
    private const string Process = "postgres-preflight";

    private static readonly TimeSpan SchedulingTime = TimeSpan.FromSeconds(15);

    private readonly AppStore _store = app.Store;
    private readonly PodTools _tools = new(app);

    /// <summary>Returns the members' image.</summary>
    public async Task<string> RunAsync()
    {
        var stored = await FindSetAsync();
        if (MemberTemplate.IsMember(stored) && database.HasImage(stored!))
        {
            return MemberTemplate.ContainerOf(stored!).Text("image");
        }

        await DeletePodsAsync();
        var standby = _store.KeyOf(PersistentVolumeClaim.Resource, database.Members.ClaimOf(DatabaseMembers.Added[0]));
        var isNew = !MemberTemplate.IsMember(stored) && await _store.FindOwnAsync(standby, stop) is null;
        if (isNew) await RequireNodesAsync(SingleOf(stored));
        return await ChooseImageAsync();
    }

    /// <summary>Returns the declared image if it has Patroni, and otherwise builds one.</summary>
    public async Task<string> ChooseImageAsync()
    {
        try
        {
            return await ChooseImageAsync(SingleOf(await FindSetAsync()));
        }
        finally
        {
            await DeletePodsAsync();
        }
    }

    private async Task<JsonObject?> FindSetAsync() =>
        (await _store.FindOwnAsync(_store.KeyOf(StatefulSet.Resource, database.Name), stop))?.ToDocument();

    private JsonObject SingleOf(JsonObject? stored) =>
        MemberTemplate.ToSingle(database.StatefulSetOf(stored), database.Members);

    // A team may not read nodes. Placeholders also account for taints, free capacity and quotas.
    private async Task RequireNodesAsync(JsonObject set)
    {
        var first = await _store.Client.FindAsync<Pod>(_store.Namespace, $"{database.Name}-0", stop);
        var count = first is { IsBound: true } ? 2 : 3;
        var pod = NewPod(set, database.Image);
        MemberTemplate.KeepAwayFrom(pod.ObjectOrNew("spec"), database.Members.Labels());
        MemberTemplate.KeepAwayFrom(pod.ObjectOrNew("spec"), pod.Object("metadata", "labels")!.DeepClone().AsObject());
        string? problem;
        try
        {
            for (var i = 0; i < count; i++) await _store.CreateAsync(Pod.Resource, pod, stop);
            await Poll.UntilAsync(PodsAsync, pods => pods.TrueForAll(one => one.IsBound),
                AppStore.PollInterval * 2, SchedulingTime, TimeProvider.System, stop);
            problem = ProcessState.WaitingReasonOf((await PodsAsync()).Find(one => !one.IsBound), Process);
        }
        catch (ApiException rejected) when (rejected.Status.Code == 403)
        {
            problem = rejected.Message;
        }

        await DeletePodsAsync();
        if (problem is null) return;
        throw new UserException("databases.postgres.replicas: 3 needs three nodes, and room for a member on each; "
            + "add those, or remove the field. Nothing was changed.", $"A trial pod failed: {problem}");
    }

    private async Task<string> ChooseImageAsync(JsonObject set)
    {
        var declared = database.Image;
        if (await TryRunAsync(declared, DatabaseMemberScripts.HasPatroni, Stream.Null)) return declared;
        app.Terminal.Out.WriteLine($"postgres: adding Patroni to {declared}");
        return await _tools.ExtendAsync(declared, $"{database.App}.postgres", async (basis, layer) =>
        {
            if (await TryRunAsync(basis, DatabaseMemberScripts.Build, layer)) return;
            throw new UserException($"cannot add Patroni to {declared}; set databases.postgres.image to an image "
                + "that has Patroni 4, or whose apt can download it. Nothing was changed.");
        }, stop);

        async Task<bool> TryRunAsync(string image, string script, Stream output) =>
            await _tools.RunAsync(NewPod(set, image), DatabaseEngine.CommandOf(script), output, stop) == 0;
    }

    // Has a member's placement and resources, but neither its data nor its credentials.
    private JsonObject NewPod(JsonObject set, string image)
    {
        var lifetimeSeconds = (long)app.Timeout.TotalSeconds + 60;
        var container = new JsonObject { ["name"] = Process, ["image"] = image };
        container.SetTexts("command", ["sleep", $"{lifetimeSeconds}"]);
        container.Restore("resources", MemberTemplate.ContainerOf(set));
        container.Restore("securityContext", MemberTemplate.ContainerOf(set));
        var spec = set.Object("spec", "template", "spec")!.DeepClone().AsObject();
        spec.Remove("initContainers");
        spec.Remove("volumes");
        spec["containers"] = new JsonArray(container);
        spec["restartPolicy"] = "Never";
        spec["activeDeadlineSeconds"] = Math.Min(2 * lifetimeSeconds, int.MaxValue);
        spec["terminationGracePeriodSeconds"] = 0;
        foreach (var name in (string[])["data", "tmp"])
        {
            ContainerEdits.SetItem(spec, "volumes", name, "emptyDir", new JsonObject());
            ContainerEdits.SetItem(container, "volumeMounts", name, "mountPath", $"/{name}");
        }

        var pod = _store.NewObject(Pod.Resource, "");
        pod.Metadata()["generateName"] = $"{database.App}-{Process}-";
        pod.Metadata().ObjectOrNew("labels")[AppLabels.Process] = Process;
        pod.Metadata().Restore("annotations", set.Object("spec", "template", "metadata")!);
        DefaultDeadline.Mark(pod);
        pod["spec"] = spec;
        return pod;
    }

    private Task<List<Pod>> PodsAsync() => _store.Client.ListAsync<Pod>(
        new(_store.Namespace, $"{AppLabels.App}={database.App},{AppLabels.Process}={Process}"), stop);

    private async Task DeletePodsAsync()
    {
        foreach (var pod in await PodsAsync()) await _store.Client.DeleteIfExistsAsync(pod, stop);
    }
}
