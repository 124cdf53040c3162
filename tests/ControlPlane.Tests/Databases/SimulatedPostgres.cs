using System.Security.Cryptography;
using System.Text;
using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.ConfigMaps;
using ControlPlane.Api.Kinds.ControllerRevisions;
using ControlPlane.Api.Kinds.DatabaseServers;
using ControlPlane.Api.Kinds.NetworkPolicies;
using ControlPlane.Api.Kinds.PersistentVolumeClaims;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Kinds.Secrets;
using ControlPlane.Api.Kinds.Services;
using ControlPlane.Api.Kinds.StatefulSets;
using ControlPlane.Api.Kinds.VolumeCopies;
using ControlPlane.Api.Quantities;
using ControlPlane.Databases.Objects;
using ControlPlane.Databases.Planning;
using ControlPlane.Tests.InMemory;

namespace ControlPlane.Tests.Databases;

/// <summary>
/// Plays everything around the planner, with random delays: the other controllers, the start scripts, Patroni, and an
/// app that writes. Labels lag behind failovers, and one standby behind the other.
/// </summary>
internal sealed class SimulatedPostgres(TestApi api, Random random)
{
    public const string Name = "shop-postgres", FirstPod = "shop-postgres-0", CheckPod = "shop-postgres-check";

    private static readonly ResourceDescriptor[] Kinds =
    [
        DatabaseServer.Resource, StatefulSet.Resource, Pod.Resource, PersistentVolumeClaim.Resource, Secret.Resource,
        ConfigMap.Resource, Service.Resource, NetworkPolicyView.Resource, ControllerRevision.Resource,
    ];

    private readonly Dictionary<string, Disk> _disks = [];
    private readonly Dictionary<string, Instance> _instances = [];
    private readonly Dictionary<long, JsonObject> _documents = [];
    private readonly Dictionary<string, string> _parameters = [];
    private HashSet<int> _expected = [];
    private string? _primary;
    private bool _isForgotten;
    private int _firstKeptRow = 1;

    /// <summary>The rows are the numbers from 1 to this.</summary>
    public int RowCount { get; private set; }

    public int RestoreCount { get; private set; }

    public int StartCount { get; private set; }

    public int FailoversLeft { get; set; }

    public bool FailsRestores { get; set; }

    public bool FailsReloads { get; set; }

    /// <summary>The different parameters with which the servers run.</summary>
    public IEnumerable<string> Parameters => _instances.Keys.Select(pod => _parameters[pod]).Distinct();

    /// <summary>Whether a server may start on the data of another major version, which lacks the later rows.</summary>
    public bool ReturnsToEarlierData { get; set; }

    /// <summary>Whether the database app rejects connections.</summary>
    public bool IsClosed { get; set; }

    /// <summary>The number of times that a primary has archived its newest commits.</summary>
    public int FlushCount { get; private set; }

    /// <summary>The pods that get no node.</summary>
    public HashSet<string> Unschedulable { get; } = [];

    /// <summary>A pod that its StatefulSet cannot create.</summary>
    public string? RejectedPod { get; set; }

    /// <summary>The memory that each node has beyond that of its pods.</summary>
    public string FreeMemory { get; set; } = "1Gi";

    /// <summary>A standby that receives no rows.</summary>
    public string? Lagging { get; set; }

    public bool IsPaused => Settings.Flag("pause") == true;

    /// <summary>Whether a member commits only with a standby.</summary>
    public bool IsStrict => Settings.Flag("synchronous_mode_strict") != false;

    private JsonNode? Settings =>
        JsonNode.Parse(Find(ConfigMap.Resource, $"{Name}-config").Annotation("config") ?? "{}");

    public List<JsonObject> All(ResourceDescriptor resource) => [.. api.All(resource).Select(DocumentOf)];

    public JsonObject? Find(ResourceDescriptor resource, string name) =>
        api.Find(new(resource, "ns", name)) is { } item ? DocumentOf(item) : null;

    public void Tick()
    {
        foreach (var act in (Action[])[Collect, SyncClaims, SyncSets, SyncPods, Elect, Label, Restore])
        {
            if (random.Next(4) > 0) act();
        }

        if (FailoversLeft > 0 && random.Next(6) == 0 && !IsPaused && FailOver()) FailoversLeft--;
        if (_isForgotten) return;
        Insert();
        var kept = All(PersistentVolumeClaim.Resource).Where(ClaimSteps.HasData).Select(claim => DiskOf(claim)!)
            .SelectMany(disk => disk.SetAside.Concat(disk.Rows ?? []));
        var wanted = Enumerable.Range(_firstKeptRow, RowCount + 1 - _firstKeptRow);
        Assert.True(!wanted.Except(kept).Any(), "data loss: the only copy of a row was deleted");
    }

    /// <summary>Promotes a standby that has all rows, as Patroni's quorum does.</summary>
    public bool FailOver(string? to = null)
    {
        var candidates = _instances.Where(one => one.Key != _primary && one.Key == (to ?? one.Key))
            .Where(one => one.Value is { History: not "", Disk.Rows: { } rows } && rows.IsSupersetOf(_expected))
            .ToList();
        if (candidates.Count == 0) return false;
        Promote(candidates[random.Next(candidates.Count)].Key);
        return true;
    }

    /// <summary>Expects the rows of a claim from now on, as a user does who returns to it.</summary>
    public void Expect(string claim) =>
        _expected.IntersectWith(DiskOf(Find(PersistentVolumeClaim.Resource, claim))!.Rows!);

    /// <summary>Stops the app, for a test that deletes the data on purpose.</summary>
    public void ForgetRows() => _isForgotten = true;

    /// <summary>Destroys all claims with their pods, and expects only the rows that are written from now on.</summary>
    public void LoseClaims()
    {
        foreach (var claim in All(PersistentVolumeClaim.Resource))
        {
            Patch(PersistentVolumeClaim.Resource, NameOf(claim), "{'metadata': {'finalizers': null}}");
            api.Delete(KeyOf(PersistentVolumeClaim.Resource, claim));
        }

        foreach (var pod in All(Pod.Resource)) Remove(NameOf(pod));
        _firstKeptRow = RowCount + 1;
    }

    /// <summary>Permits the loss of the rows that only replaced data has, as a user does who discards it.</summary>
    public void GiveUpReplacedRows() => _firstKeptRow = RowCount + 1;

    public Task<string?> ExecAsync(Pod pod, string[] command, CancellationToken stop)
    {
        stop.ThrowIfCancellationRequested();
        var isPrimary = pod.Metadata.Name == _primary;
        var succeeds = _instances.ContainsKey(pod.Metadata.Name);
        if (command[2].Contains("GET /primary")) succeeds = isPrimary;
        if (command[2].Contains("from pg_settings") && command[^1].Contains("shared_buffers")) succeeds = false;
        if (command[2].Contains("kill -HUP")) succeeds &= !FailsReloads;
        if (command[2].Contains("kill -HUP") && succeeds) _parameters[pod.Metadata.Name] = command[^1];
        if (command[2].Contains("pg_switch_wal") && isPrimary) FlushCount++;
        if (command[2].TrimEnd().EndsWith("-c 'select 1'") && IsClosed) succeeds = false;
        if (command[2].Contains("POST /switchover") && isPrimary)
        {
            if (Standbys().Contains(FirstPod)) Replicate(FirstPod);
            succeeds = FailOver(FirstPod);
        }

        return Task.FromResult(succeeds ? null : "exit code 1");
    }

    private static string NameOf(JsonObject item) => item.Text("metadata", "name");

    private static ResourceKey KeyOf(ResourceDescriptor resource, JsonObject item) => new(resource, "ns", NameOf(item));

    private static JsonObject Parse(string json) => JsonNode.Parse(json.Replace('\'', '"'))!.AsObject();

    private static JsonObject ChildOf(JsonObject owner, string name) => Parse($$"""
        {'metadata': {'name': '{{name}}', 'ownerReferences': [{'apiVersion': '{{owner["apiVersion"]}}',
          'kind': '{{owner["kind"]}}', 'name': '{{NameOf(owner)}}', 'uid': '{{owner.Text("metadata", "uid")}}'}]} }
        """);

    private JsonObject DocumentOf(ResourceObject item) =>
        _documents.GetValueOrDefault(item.ResourceVersion) ?? (_documents[item.ResourceVersion] = item.ToDocument());

    private void Patch(ResourceDescriptor resource, string name, string json) =>
        api.Patch(new(resource, "ns", name), Parse(json));

    private Disk? DiskOf(JsonObject? claim) => _disks.GetValueOrDefault(claim.Text("spec", "volumeName"));

    private string AddDisk(HashSet<int>? rows)
    {
        var name = $"volume-{_disks.Count}";
        _disks[name] = new Disk { Rows = rows };
        return name;
    }

    private void Collect()
    {
        var items = Kinds.SelectMany(kind => api.All(kind)).ToList();
        foreach (var item in items.Where(item => !DocumentOf(item).IsTerminating()))
        {
            var owner = DocumentOf(item).Items("metadata", "ownerReferences").FirstOrDefault();
            if (owner is not null && !items.Exists(one => one.Uid == owner.Text("uid"))) api.Delete(item.Key);
        }
    }

    private void SyncClaims()
    {
        var resource = PersistentVolumeClaim.Resource;
        foreach (var claim in All(resource))
        {
            var isUsed = _instances.Values.Any(one => one.Disk == DiskOf(claim));
            if (claim.IsTerminating() && !isUsed) Patch(resource, NameOf(claim), "{'metadata': {'finalizers': null}}");
            if (claim.IsTerminating() || DiskOf(claim) is not null) continue;
            Patch(resource, NameOf(claim),
                $$"""{'spec': {'volumeName': '{{AddDisk(null)}}'}, 'status': {'phase': 'Bound'} }""");
        }
    }

    private void SyncSets()
    {
        foreach (var set in All(StatefulSet.Resource))
        {
            var revision = Observe(set);
            var name = $"{NameOf(set)}-0";
            var isWanted = set.Number("spec", "replicas") == 1;
            if (Find(Pod.Resource, name) is { } running)
            {
                var isCurrent = isWanted && running.Text("metadata", "labels", "controller-revision-hash") == revision;
                if (isWanted && set.Text("spec", "updateStrategy", "type") == "OnDelete") continue;
                if (!isCurrent && !running.IsTerminating()) api.Delete(KeyOf(Pod.Resource, running));
                continue;
            }

            if (!isWanted || name == RejectedPod) continue;
            var pod = ChildOf(set, name);
            pod.Metadata().Restore("labels", set.Object("spec", "template", "metadata")!);
            pod["metadata"]!["labels"]!["controller-revision-hash"] = revision;
            pod.Annotate("claim", DatabaseTemplate.ClaimOf(set));
            pod.Annotate("history", MemberTemplate.HistoryOf(set));
            _parameters[name] = PostgresParameters.LinesIn(MemberTemplate.ContainerOf(set));
            var image = MemberTemplate.ContainerOf(set).Text("image");
            pod["spec"] = Parse($$"""{'containers': [{'name': 'postgres', 'image': '{{image}}'}]}""");
            pod.Items("spec", "containers").Single().Restore("resources", MemberTemplate.ContainerOf(set));
            if (!Unschedulable.Contains(name)) pod["spec"]!["nodeName"] = name;
            api.Create(Pod.Resource, pod);
        }
    }

    private string Observe(JsonObject set)
    {
        var generation = set.Number("metadata", "generation");
        if (set.Number("status", "observedGeneration") == generation) return set.Text("status", "updateRevision");
        var template = set.Object("spec", "template")!;
        var content = Encoding.UTF8.GetBytes(set.Text("metadata", "uid") + template.ToJsonString());
        var name = Convert.ToHexStringLower(SHA256.HashData(content))[..12];
        var revision = ChildOf(set, name);
        revision["revision"] = generation;
        revision.ObjectOrNew("data").ObjectOrNew("spec")["template"] = template.Copy();
        if (Find(ControllerRevision.Resource, name) is null) api.Create(ControllerRevision.Resource, revision);
        Patch(StatefulSet.Resource, NameOf(set),
            $$"""{'status': {'observedGeneration': {{generation}}, 'updateRevision': '{{name}}'} }""");
        return name;
    }

    private void SyncPods()
    {
        foreach (var name in _instances.Keys.ToList())
        {
            if (Find(Pod.Resource, name).Text("metadata", "uid") != _instances[name].Uid) Kill(name);
        }

        foreach (var pod in All(Pod.Resource))
        {
            if (pod.At("metadata", "labels", "reader") is not null) continue;
            if (pod.IsTerminating()) Remove(NameOf(pod));
            else if (NameOf(pod) == $"{Name}-upgrade") Upgrade(pod);
            else if (NameOf(pod) == CheckPod) Check(pod);
            else if (pod.Text("spec", "nodeName") != "" && !_instances.ContainsKey(NameOf(pod))) Start(pod);
        }
    }

    private void Remove(string pod)
    {
        Kill(pod);
        if (Find(Pod.Resource, pod) is not null) api.Delete(new(Pod.Resource, "ns", pod), new(GracePeriodSeconds: 0));
    }

    private void Kill(string pod)
    {
        _instances.Remove(pod);
        if (_primary == pod) _primary = null;
    }

    private void Upgrade(JsonObject pod)
    {
        if (pod.Text("status", "phase") != PodPhase.Pending || Mounted("data") is not { } next) return;
        var fails = pod.Items("spec", "containers").Single().Text("image") == "broken";
        next.Rows = fails ? [] : [.. Mounted("former")!.Rows!];
        Patch(Pod.Resource, NameOf(pod), $$"""{'status': {'phase': '{{(fails ? "Failed" : "Succeeded")}}'} }""");

        Disk? Mounted(string name) => DiskOf(Find(PersistentVolumeClaim.Resource, pod.Items("spec", "volumes")
            .Single(one => one.Text("name") == name).Text("persistentVolumeClaim", "claimName")));
    }

    // The image "broken" fails only on the real data.
    private void Check(JsonObject pod)
    {
        var container = pod.Items("spec", "containers").Single();
        if (Quantity.Parse(container.Text("resources", "requests", "memory")) > Quantity.Parse(FreeMemory))
        {
            Patch(Pod.Resource, CheckPod, "{'status': {'conditions': [{'type': 'PodScheduled', 'status': 'False', "
                + "'reason': 'Unschedulable', 'message': 'no memory'}]}}");
            return;
        }

        if (pod.Text("spec", "nodeName") == "") api.Bind(api.Find<Pod>("ns", CheckPod)!, "node");
        var (phase, state) = container.Text("image") switch
        {
            "absent" => ("Pending", "'waiting': {'reason': 'ErrImagePull', 'message': 'not found'}"),
            "wrong" => ("Failed", "'terminated': {'exitCode': 1, 'message': 'the image has no postgres'}"),
            _ => ("Succeeded", "'terminated': {'exitCode': 0}"),
        };
        Patch(Pod.Resource, CheckPod, $$"""
            {'status': {'phase': '{{phase}}', 'containerStatuses': [{'name': 'check', 'state': { {{state}} } }]} }
            """);
    }

    // As postgres-start.sh and postgres-member.sh.
    private void Start(JsonObject pod)
    {
        var name = NameOf(pod);
        var claim = Find(PersistentVolumeClaim.Resource, pod.Annotation("claim")!);
        if (claim.IsTerminating() || DiskOf(claim) is not { } disk) return;
        var history = pod.Annotation("history") ?? "";
        var seed = Find(ConfigMap.Resource, $"{Name}-config").Text("data", MemberObjects.SeedKey);
        var seeds = history == "" || (name == FirstPod && seed == history);
        var isForeign = !seeds && disk.History != history && disk.Rows is not null;
        if (pod.Items("spec", "containers").Single().Text("image") == "broken" || (isForeign && name == FirstPod))
        {
            Patch(Pod.Resource, name, "{'status': {'containerStatuses': [{'name': 'postgres', "
                + "'state': {'terminated': {'exitCode': 1, 'message': 'no postgres'}}}]}}");
            return;
        }

        if (isForeign) disk.SetAside.UnionWith(disk.Rows!);
        if (isForeign) disk.Rows = null;
        if (seeds) disk.Rows ??= [];
        if (ReturnsToEarlierData) _expected.IntersectWith(disk.Rows!);
        disk.History = history;
        _instances[name] = new Instance(pod.Text("metadata", "uid"), disk, history);
        StartCount++;
        if (history == "") _primary = name;
    }

    private void Elect()
    {
        if (_primary is not null || IsPaused) return;
        if (Find(ConfigMap.Resource, $"{Name}-sync").Annotation("leader") is not null) FailOver();
        else if (_instances.FirstOrDefault(one => one.Value.Disk.Rows is not null).Key is { } any) Promote(any);
    }

    private void Promote(string pod)
    {
        _primary = pod;
        foreach (var map in (string[])[$"{Name}-leader", $"{Name}-sync"])
        {
            Patch(ConfigMap.Resource, map, $$"""{'metadata': {'annotations': {'leader': '{{pod}}'} } }""");
        }
    }

    private List<string> Standbys() => _primary is null ? []
        : [.. _instances.Keys.Where(pod => pod != _primary && _instances[pod].History == _instances[_primary].History)];

    private void Replicate(string standby) => _instances[standby].Disk.Rows = [.. _instances[_primary!].Disk.Rows!];

    private void Label()
    {
        foreach (var name in _primary is null ? [] : Standbys().Append(_primary))
        {
            var pod = api.Find<Pod>("ns", name);
            if (pod is null || pod.Metadata.Uid != _instances[name].Uid) continue;
            if (_instances[name].Disk.Rows is null) Replicate(name);
            var role = name == _primary ? DatabaseMembers.Primary : "replica";
            if (_instances[name].History != ""
                && pod.Metadata.Labels!.GetValueOrDefault(DatabaseMembers.RoleLabel) != role)
            {
                Patch(Pod.Resource, name,
                    $$"""{'metadata': {'labels': {'{{DatabaseMembers.RoleLabel}}': '{{role}}'} } }""");
            }

            var sync = Find(ConfigMap.Resource, $"{Name}-sync");
            if (name != _primary && sync is not null && sync.Annotation("sync_standby") is null)
            {
                Patch(ConfigMap.Resource, NameOf(sync), "{'metadata': {'annotations': {'sync_standby': 'any'}}}");
            }

            if (pod.IsReady) continue;
            Patch(Pod.Resource, name, "{'status': {'phase': 'Running', 'containerStatuses': null, "
                + "'conditions': [{'type': 'Ready', 'status': 'True'}]}}");
        }
    }

    private void Insert()
    {
        if (_primary is null || api.Find<Pod>("ns", _primary) is not { IsReady: true } pod) return;
        var selector = Find(Service.Resource, Name).Object("spec", "selector");
        var labels = pod.Metadata.Labels!;
        if (selector?.All(pair => labels.GetValueOrDefault(pair.Key) == pair.Value.Text()) != true) return;
        var (_, disk, history) = _instances[_primary];
        if (disk.IsSuperseded) return;
        var standbys = Standbys().FindAll(one => one != Lagging);
        if (history != "" && standbys.Count == 0 && IsStrict) return;
        Assert.True(disk.Rows!.IsSupersetOf(_expected), "data loss: a server with stale data accepts writes");
        disk.Rows.Add(++RowCount);
        _expected.Add(RowCount);
        if (history != "" && standbys.Count > 0) Replicate(standbys[random.Next(standbys.Count)]);
    }

    // Every backup has the first row. Only a real copy may change a claim's volume, so this replaces the claim.
    private void Restore()
    {
        if (All(VolumeRestore.Resource).Find(one => one.At("status", "phase") is null) is not { } restore) return;
        Patch(VolumeRestore.Resource, NameOf(restore), $$"""
            {'status': {'phase': '{{(FailsRestores ? "Failed" : "Succeeded")}}', 'message': 'as told',
              'completionTime': '2030-01-01T00:00:00Z'} }
            """);
        if (FailsRestores) return;
        var resource = PersistentVolumeClaim.Resource;
        _expected = [1];
        RestoreCount++;
        if (Find(resource, restore.Text("spec", "claim")) is not { } old)
        {
            CreateClaim(restore);
            return;
        }

        Remove(FirstPod);
        Patch(resource, NameOf(old), "{'metadata': {'finalizers': null}}");
        api.Delete(KeyOf(resource, old));
        var claim = old.Copy();
        foreach (var field in (string[])["uid", "resourceVersion", "managedFields"]) claim.Metadata().Remove(field);
        claim["spec"]!["volumeName"] = AddDisk([1]);
        var created = api.Create(resource, claim).As<PersistentVolumeClaim>();
        api.Create(resource, PreviousClaim.DocumentOf(created, old.Text("spec", "volumeName")));
    }

    // The app stops writing to the data of another version, which a restore gives up.
    private void CreateClaim(JsonObject restore)
    {
        foreach (var disk in _disks.Values) disk.IsSuperseded = true;
        var claim = Parse($$"""
            {'metadata': {'name': '{{restore.Text("spec", "claim")}}'}, 'spec': {'volumeName': '{{AddDisk([1])}}',
              'accessModes': ['ReadWriteOnce'],
              'resources': {'requests': {'storage': '{{restore["spec"]!["size"]}}'} } } }
            """);
        foreach (var field in (string[])["labels", "annotations"]) claim.Metadata().Restore(field, restore.Metadata());
        api.Create(PersistentVolumeClaim.Resource, claim);
    }

    private sealed record Instance(string Uid, Disk Disk, string History);

    private sealed class Disk
    {
        /// <summary>Null without a data directory.</summary>
        public HashSet<int>? Rows { get; set; }

        public HashSet<int> SetAside { get; } = [];

        public string History { get; set; } = "";

        public bool IsSuperseded { get; set; }
    }
}
