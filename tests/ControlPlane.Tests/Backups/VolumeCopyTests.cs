using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Api.Kinds.PersistentVolumeClaims;
using ControlPlane.Api.Kinds.PersistentVolumes;
using ControlPlane.Api.Kinds.VolumeCopies;
using ControlPlane.Backups.Volumes;
using ControlPlane.Tests.ApiServer;

namespace ControlPlane.Tests.Backups;

public sealed class VolumeCopyTests(ServerFixture server) : IClassFixture<ServerFixture>
{
    private static CancellationToken Stop => TestContext.Current.CancellationToken;

    private IResourceClient Client => server.Host.Client;

    [Theory]
    [InlineData(0)]
    [InlineData(1)]
    [InlineData(2)]
    [InlineData(3)]
    public async Task After_any_step_of_a_move_cleanup_deletes_only_the_volume_that_the_claim_does_not_have(int count)
    {
        var name = $"v{count}";
        var mover = new VolumeSwitch(Client, Stop);
        var claim = await Client.CreateAsync<PersistentVolumeClaim>("default", Parse($$"""
            {"metadata": {"name": "{{name}}"}, "spec": {"volumeName": "{{name}}", "accessModes": ["ReadWriteOnce"],
              "resources": {"requests": {"storage": "1Gi"} } } }
            """), Stop);
        await Client.MergePatchAsync(claim.ToKey(), Parse("""{"status": {"phase": "Bound"}}"""), Stop, "status");
        var source = await Client.CreateAsync<PersistentVolume>(null, Parse($$"""
            {"metadata": {"name": "{{name}}", "labels": {"a": "b"} },
             "spec": {"accessModes": ["ReadWriteOnce"], "hostPath": {"path": "/a"},
              "capacity": {"storage": "9Gi"}, "persistentVolumeReclaimPolicy": "Delete"} }
            """), Stop);
        var copy = await mover.BeginAsync(
            name, claim, source, () => Task.FromResult(new Node { Metadata = new() { Name = "b" } }));
        Assert.Equal(("9Gi", "b"), (copy.Spec.Capacity!["storage"], copy.Metadata.Labels!["a"]));
        Func<Task>[] steps =
        [
            () => mover.LockAsync(source, copy),
            () => mover.OfferAsync(copy, claim.Metadata.Uid, "Retain"),
            () => mover.CommitAsync(claim, source, copy),
        ];
        foreach (var step in steps.Take(count)) await step();

        // The claim's owner cannot switch to an unverified copy, nor a deposed leader after the cleanup.
        var early = Parse($$"""{"spec": {"volumeName": "{{copy.Metadata.Name}}"} }""");
        if (count < 2) await Assert.ThrowsAsync<ApiException>(() => Client.MergePatchAsync(claim.ToKey(), early, Stop));
        await mover.CleanUpAsync(copy.Metadata.Name);
        await mover.CleanUpAsync(copy.Metadata.Name);
        if (count < 3)
        {
            await steps[0]();
            await Assert.ThrowsAsync<ApiException>(steps[2]);
            await mover.UnlockAsync(name, copy.Metadata.Name);
        }

        var kept = Assert.Single(await Client.ListAsync<PersistentVolume>(ListQuery.All, Stop),
            volume => volume.Metadata.Name.EndsWith(name) && !volume.Metadata.IsBeingDeleted).Metadata;
        Assert.Equal(count < 3 ? name : copy.Metadata.Name, kept.Name);
        Assert.Equal(kept.Name, (await Client.GetAsync<PersistentVolumeClaim>("default", name, Stop)).Spec.VolumeName);
        Assert.DoesNotContain(kept.Annotations?.Keys ?? [], key => key.Contains("replace"));
        var marks = (await Client.FindAsync<PersistentVolume>(null, name, Stop))!.Metadata.Annotations;
        Assert.Equal(count < 3 ? null : $"{claim.Metadata.Uid}/b/{copy.Metadata.Name}",
            marks?.GetValueOrDefault(LocalVolumeAnnotations.SupersededBy));
    }

    [Theory]
    [InlineData("", 1, true, false, false)]
    [InlineData("Running@600", 630, false, false, false)]
    [InlineData("Succeeded@1", 59, false, false, false)]
    [InlineData("Succeeded@1", 60, true, false, false)]
    [InlineData("Succeeded@1 Running@60", 121, false, false, true)]
    [InlineData("Succeeded@1 Failed@60", 64, false, true, false)]
    [InlineData("Succeeded@1 Failed@60", 65, true, true, false)]
    [InlineData("Failed@1 Succeeded@6", 30, false, false, false)]
    [InlineData("Succeeded@-1 Succeeded@9999", 30, true, false, false)]
    public void A_schedule_follows_from_the_backups(string past, int minute, bool isDue, bool isFailing, bool isStale)
    {
        var start = new DateTimeOffset(2030, 1, 1, 0, 0, 0, TimeSpan.Zero);
        var backups = past.Split(' ', StringSplitOptions.RemoveEmptyEntries).Select(text => text.Split('@'))
            .Select(parts => (Phase: parts[0], At: start.AddMinutes(int.Parse(parts[1]))))
            .Select(one => new VolumeBackup
            {
                Metadata = new() { CreationTimestamp = one.At },
                Status = new()
                {
                    Phase = one.Phase,
                    Message = one.Phase == "Succeeded" ? null : "why",
                    CompletionTime = one.Phase == "Running" ? null : one.At,
                },
            });
        Assert.Equal(
            new(isDue, isFailing, isStale), ScheduleState.Of("@hourly", start, backups, start.AddMinutes(minute)));
    }

    [Theory]
    [InlineData("api", "persistentvolumeclaims")]
    [InlineData("api", "pods")]
    [InlineData("apis/apps", "statefulsets")]
    [InlineData("apis/batch", "jobs")]
    public async Task A_schedule_needs_the_right_to_create_backups(string group, string plural)
    {
        const string Claim = """
            {"metadata": {"name": "guarded", "annotations": {"controlplane.dev/backup-schedule": "@daily"} },
             "spec": {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"} } } }
            """;
        const string Set = $$"""
            {"metadata": {"name": "guarded"}, "spec": {"selector": {"matchLabels": {"a": "b"} },
             "template": {"metadata": {"labels": {"a": "b"} }, "spec": {"containers": [{"name": "c", "image": "i"}]} },
             "volumeClaimTemplates": [{{Claim}}]} }
            """;
        const string Ephemeral = """
            "spec": {"restartPolicy": "Never", "containers": [{"name": "c", "image": "i"}],
             "volumes": [{"name": "v", "ephemeral": {"volumeClaimTemplate": {
              "metadata": {"annotations": {"controlplane.dev/backup-schedule": "@daily"} },
              "spec": {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"} } } } } }]}
            """;
        var body = plural switch
        {
            "pods" => $$"""{"metadata": {"name": "guarded"}, {{Ephemeral}} }""",
            "jobs" => $$"""{"metadata": {"name": "guarded"}, "spec": {"template": { {{Ephemeral}} } } }""",
            "statefulsets" => Set,
            _ => Claim,
        };
        await PostAsync(server.Admin, "/api/v1/namespaces", $$"""{"metadata": {"name": "{{plural}}"} }""");
        var path = $"/{group}/v1/namespaces/{plural}/{plural}";
        using var joe = server.Client(ServerFixture.NobodyToken);
        await GrantAsync(plural);
        Assert.Matches("cannot create resource .*volumebackups", await PostAsync(joe, path, body));
        await GrantAsync("volumebackups");
        Assert.Contains("creationTimestamp", await PostAsync(joe, path, body));

        async Task GrantAsync(string resource)
        {
            var rbac = $"/apis/rbac.authorization.k8s.io/v1/namespaces/{plural}";
            await PostAsync(server.Admin, $"{rbac}/roles", $$"""
                {"metadata": {"name": "{{resource}}"},
                 "rules": [{"apiGroups": ["*"], "resources": ["{{resource}}"], "verbs": ["create"]}]}
                """);
            await PostAsync(server.Admin, $"{rbac}/rolebindings", $$"""
                {"metadata": {"name": "{{resource}}"}, "subjects": [{"kind": "User", "name": "joe"}],
                 "roleRef": {"kind": "Role", "name": "{{resource}}"} }
                """);
        }

        static async Task<string> PostAsync(HttpClient http, string path, string json)
        {
            using var response = await http.PostAsync(path, new StringContent(json, null, "application/json"), Stop);
            return await response.Content.ReadAsStringAsync(Stop);
        }
    }

    private static JsonObject Parse(string json) => JsonNode.Parse(json)!.AsObject();
}
