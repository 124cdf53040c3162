using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds;
using ControlPlane.Api.Kinds.Namespaces;
using ControlPlane.Api.Kinds.PersistentVolumes;
using ControlPlane.Harness;
using ControlPlane.Replica;
using ControlPlane.Replica.Offline;
using ControlPlane.Server.Migrations;
using ControlPlane.Tests.ApiServer.Writes;
using ControlPlane.Tests.InMemory;
using Microsoft.Extensions.Time.Testing;

namespace ControlPlane.Tests.Server.Migrations;

/// <summary>Runs the migrations on the objects that past releases have stored.</summary>
public sealed class RecordedMigrationTests
{
    private static CancellationToken Stop => TestContext.Current.CancellationToken;

    [Fact(Explicit = true)]
    public async Task Each_migration_has_the_same_result_if_the_leader_dies_after_every_write()
    {
        var interrupted = new SortedSet<string>();
        foreach (var recording in Directory.GetFiles(Path.Combine(Repository.Root, "tests/releases"), "*.tar.*"))
        {
            var documents = await ReadAsync(recording);
            var undisturbed = Load(documents);
            var disturbed = Load(documents);
            foreach (var migration in MigrationList.All)
            {
                await migration.RunAsync(new(undisturbed, Keys: null), Stop);
                var context = new MigrationContext(disturbed, Keys: null);
                var deathCount = await DyingLeader.RunAsync(disturbed, () => migration.RunAsync(context, Stop));
                if (deathCount > 0) interrupted.Add(migration.Name);
            }

            Assert.Equal(ContentsOf(undisturbed), ContentsOf(disturbed));
        }

        // The first writes no object, and no snapshot has an app with older defaults. Both have their own tests.
        var expected = MigrationList.All.Select(one => one.Name).Except(["secret-encryption", "app-defaults"]);
        Assert.Equal(expected.Order(), interrupted);
    }

    private static async Task<List<JsonObject>> ReadAsync(string recording)
    {
        using var scratch = new Scratch();
        var extracted = await BinaryProcess.RunAsync(
            "tar", scratch.DirectoryPath, null, ["--occurrence", "-xf", recording, "backup.snap"]);
        Assert.True(extracted.ExitCode == 0, extracted.ToString());
        return
        [
            .. from record in SnapshotFile.ViewOf(scratch["backup.snap"]).Range(ReadOnlyMemory<byte>.Empty, null)
               where EncryptionKey.IdIn(record.Value.Span) is null
               select JsonNode.Parse(record.Value.Span) as JsonObject into document
               where document.Text("kind") != ""
               select document!,
            .. LastCopy(),
            .. Binding(),
        ];
    }

    // No recording has these.
    private static IEnumerable<JsonObject> Binding() =>
    [
        TestPipeline.Parse("apiVersion: rbac.authorization.k8s.io/v1, kind: RoleBinding, metadata: {name: ann, "
            + "namespace: default, uid: ann}, roleRef: {kind: ClusterRole, name: edit}, subjects: [{kind: User, "
            + "name: ann}]"),
    ];

    private static IEnumerable<JsonObject> LastCopy() =>
        from phase in (string[])["Released", "Bound"]
        let name = phase.ToLowerInvariant()
        select TestPipeline.Parse($"apiVersion: v1, kind: PersistentVolume, metadata: {{name: {name}, "
            + $"uid: {phase}, annotations: {{{LocalVolumeAnnotations.LastCopy}: team claim}}}}, spec: {{capacity: "
            + "{storage: 1Gi}, accessModes: [ReadWriteOnce], hostPath: {path: /a}, persistentVolumeReclaimPolicy: "
            + $"Retain}}, status: {{phase: {phase}}}");

    private static TestApi Load(List<JsonObject> documents)
    {
        var api = new TestApi(new FakeTimeProvider());
        foreach (var document in documents)
        {
            var name = GroupVersionKind.From(document.Text("apiVersion"), document.Text("kind"));
            if (KindTable.Served.All.FirstOrDefault(one => one.Kind == name) is not { } kind) continue;
            var metadata = document.Metadata();
            api.PutOffline(new(kind, metadata.TextOrNull("namespace"), metadata.Text("name")),
                document.DeepClone().AsObject());
        }

        return api;
    }

    private static IEnumerable<string> ContentsOf(TestApi api) =>
        api.All().Concat(api.All(Namespace.Resource)).Select(item => item.ToDocument().ToJsonString());
}
