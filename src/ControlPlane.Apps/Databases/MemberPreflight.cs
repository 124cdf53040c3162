using System.Text.Json.Nodes;
using ControlPlane.Api.Documents;
using ControlPlane.Api.Errors;
using ControlPlane.Api.Kinds.Deployments;
using ControlPlane.Api.Kinds.PersistentVolumeClaims;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Kinds.StatefulSets;
using ControlPlane.Apps.Engines;
using ControlPlane.Apps.Following;
using ControlPlane.Apps.Releases;
using ControlPlane.Apps.Versions;
using ControlPlane.Client;
using ControlPlane.Platform;

namespace ControlPlane.Apps.Databases;

/// <summary>Finds out whether three members can run, and on which image, while the database is unchanged.</summary>
internal sealed class MemberPreflight(MemberGroup group, AppDatabase database)
{
    private const string Process = "postgres-preflight";

    private static readonly TimeSpan SchedulingTime = TimeSpan.FromSeconds(15);

    private readonly AppStore _store = group.Store;
    private readonly CancellationToken _stop = group.Stop;

    /// <summary>The checks that need only dry runs.</summary>
    public static async Task ValidateAsync(AppStore store, AppDatabase declared, CancellationToken stop)
    {
        var claim = await store.FindOwnAsync(store.KeyOf(PersistentVolumeClaim.Resource, declared.Claim), stop)
            ?? await store.CreateAsync(PersistentVolumeClaim.Resource, declared.NewClaim(), stop, isDryRun: true);
        var database = declared.On(claim.ToDocument());
        if (database.IsSuperuser)
        {
            var remedy = !database.PredatesRoles ? "set superuser: false" : "release 0.4 created this database, so "
                + "run `controlplane app db export` and `destroy`, deploy with superuser: false, and run `import`";
            throw new UserException("databases.postgres.replicas: 3 needs a role app that is no superuser, which "
                + $"could read the members' credentials; {remedy}");
        }

        var set = await store.FindOwnAsync(store.KeyOf(StatefulSet.Resource, database.Name), stop);
        if (MemberTemplate.IsMember(set?.ToDocument())) return;
        await new PatroniState(store, database.Members, stop).GrantAsync(isDryRun: true);
    }

    /// <summary>Returns the members' image.</summary>
    public async Task<string> RunAsync()
    {
        var stored = await group.FindSetAsync(DatabaseMembers.First);
        if (MemberTemplate.IsMember(stored) && database.HasImage(stored!))
        {
            return MemberTemplate.ContainerOf(stored!).Text("image");
        }

        var wanted = MemberTemplate.ToSingle(database.StatefulSetOf(stored?.DeepClone().AsObject()), group.Objects);
        await DeletePodsAsync();
        var isNew = !MemberTemplate.IsMember(stored) && await group.State.FindSharedHistoryAsync() is null;
        if (isNew) await RequireNodesAsync(wanted);
        var choosing = ChooseImageAsync(wanted);
        await group.KeepLockDuringAsync(choosing);
        await DeletePodsAsync();
        return await choosing;
    }

    // A team may not read nodes. Placeholders also account for taints, free capacity and quotas.
    private async Task RequireNodesAsync(JsonObject set)
    {
        var count = await group.FindPodAsync(DatabaseMembers.First) is { IsBound: true } ? 2 : 3;
        var pod = NewPod(set, database.Settings.Image);
        MemberTemplate.KeepAwayFrom(pod.ObjectOrNew("spec"), group.Objects.Labels());
        MemberTemplate.KeepAwayFrom(pod.ObjectOrNew("spec"), pod.Object("metadata", "labels")!.DeepClone().AsObject());
        string? problem;
        try
        {
            for (var i = 0; i < count; i++) await _store.CreateAsync(Pod.Resource, pod, _stop);
            await group.UntilAsync(async () => (await PodsAsync()).TrueForAll(one => one.IsBound), SchedulingTime);
            problem = ProcessFollower.WaitingReasonOf((await PodsAsync()).Find(one => !one.IsBound), Process);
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
        var declared = database.Settings.Image;
        if (await TryRunAsync(declared, DatabaseMemberScripts.HasPatroni, Stream.Null)) return declared;
        group.Context.Out.WriteLine($"postgres: adding Patroni to {declared}");
        return await group.Tools.ExtendAsync(declared, $"{database.App}.postgres", async (basis, layer) =>
        {
            if (await TryRunAsync(basis, DatabaseMemberScripts.Build, layer)) return;
            throw new UserException($"cannot add Patroni to {declared}; set databases.postgres.image to an image "
                + "that has Patroni 4, or whose apt can download it. Nothing was changed.");
        }, _stop);

        async Task<bool> TryRunAsync(string image, string script, Stream output) =>
            await group.Tools.RunAsync(NewPod(set, image), DatabaseEngine.CommandOf(script), output, _stop) == 0;
    }

    // Has a member's placement and resources, but neither its data nor its credentials.
    private JsonObject NewPod(JsonObject set, string image)
    {
        var lifetimeSeconds = (long)group.Context.Timeout.TotalSeconds + 60;
        var container = new JsonObject { ["name"] = Process, ["image"] = image };
        container.SetTexts("command", ["sleep", $"{lifetimeSeconds}"]);
        container.Restore("resources", MemberTemplate.ContainerOf(set));
        container.Restore("securityContext", MemberTemplate.ContainerOf(set));
        var spec = set.Object("spec", "template", "spec")!.DeepClone().AsObject();
        spec.Remove("initContainers");
        spec.Remove("volumes");
        spec["containers"] = new JsonArray(container);
        spec["restartPolicy"] = "Never";
        spec["terminationGracePeriodSeconds"] = 0;
        foreach (var name in (string[])["data", "tmp"])
        {
            AppVersion.SetItem(spec, "volumes", name, "emptyDir", new JsonObject());
            AppVersion.SetItem(container, "volumeMounts", name, "mountPath", $"/{name}");
        }

        var pod = _store.NewObject("v1", "Pod", "");
        pod.Metadata()["generateName"] = $"{database.App}-{Process}-";
        pod.Metadata().ObjectOrNew("labels")[AppLabels.Process] = Process;
        pod.Metadata().Restore("annotations", set.Object("spec", "template", "metadata")!);
        pod["spec"] = spec;
        return pod;
    }

    private Task<List<Pod>> PodsAsync() => _store.Client.ListAsync<Pod>(
        new(_store.Namespace, $"{AppLabels.App}={database.App},{AppLabels.Process}={Process}"), _stop);

    private async Task DeletePodsAsync()
    {
        foreach (var pod in await PodsAsync()) await _store.Client.DeleteIfExistsAsync(pod, _stop);
    }
}
