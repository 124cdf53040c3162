using System.Text.Json.Nodes;
using System.Text.RegularExpressions;
using ControlPlane.Api.Kinds.Apps;
using ControlPlane.Api.Kinds.ConfigMaps;
using ControlPlane.Api.Kinds.DatabaseServers;
using ControlPlane.Api.Kinds.Ingresses;
using ControlPlane.Api.Kinds.Leases;
using ControlPlane.Apps.Databases;
using ControlPlane.Apps.Releases;
using ControlPlane.Apps.Settings;
using ControlPlane.Apps.Versions;
using ControlPlane.Harness;
using ControlPlane.Server.Migrations.Apps;
using ControlPlane.Tests.ApiServer.Writes;
using ControlPlane.Tests.Controllers;

namespace ControlPlane.Tests.Apps;

public sealed class AppFormatOf04Tests() : AppFormatTests("7fefa6d0", hasShortDrain: true);

public sealed class AppFormatOf05Tests() : AppFormatTests("3dc7477c", hasShortDrain: false);

public sealed class AppFormatOf06Tests() : AppFormatTests("c775efbc", hasShortDrain: false);

public sealed class AppFormatOf07Tests() : AppFormatTests("a4004e55", hasShortDrain: false);

/// <summary>Compares today's formats with what <c>tests/releases/write-apps</c> has recorded of a release.</summary>
public abstract class AppFormatTests(string commit, bool hasShortDrain)
{
    private const string Inputs = "tests/releases/apps";

    private readonly JsonNode _golden = JsonNode.Parse(Repository.Read($"{Inputs}/{commit}.json"))!;
    private readonly ControllerStage _stage = new(TimeProvider.System);

    private static CancellationToken Stop => TestContext.Current.CancellationToken;

    private bool HasTodaysDefaults =>
        ReleaseOf("default", 1).Version.Flags.GetValueOrDefault(DefaultsMarkers.Flag) == DefaultsMarkers.Current;

    [Fact]
    public void The_markers_show_what_the_Deployments_lack() => Assert.Equal(
        new MissingDefaults { LongDrain = hasShortDrain }, DefaultsMarkers.OfRelease(ReleaseOf("default", 2).Version));

    [Fact]
    public void A_first_deploy_has_the_same_objects_byte_for_byte()
    {
        var (processes, settings) = ReadInput("full");
        var app = ReleaseOf("default", 1).Version with
        {
            Processes = processes,
            Settings = settings,
            Hosts = settings.Hosts,
            UserId = settings.UserId,
            ConfigSecret = null,
        };
        var objects = app.NewObjects(TimeSpan.FromMinutes(5)).ToList();
        Assert.Equal(_golden.Items("dryRun").Select(Describe), objects.Select(Describe));

        // The pods of older defaults differ.
        string Describe(JsonObject item)
        {
            if (!HasTodaysDefaults && item.Text("kind") is "Deployment" or "Job" or "CronJob")
            {
                item.Metadata().Remove("annotations");
                item.Remove("spec");
            }

            return WithoutScripts(item);
        }

        // A new database has today's scripts, with their variables and their revision.
        static string WithoutScripts(JsonObject item)
        {
            if (item.Text("kind") == "PersistentVolumeClaim") item.Metadata().Remove("annotations");
            if (item.Text("kind") != "StatefulSet") return item.ToJsonString();
            item.Object("spec", "template", "metadata", "annotations")!.Remove(DatabaseAnnotations.Scripts);
            var container = item.Items("spec", "template", "spec", "containers").Single();
            container.Object("startupProbe")!.Remove("exec");
            foreach (var name in (string[])["command", "lifecycle", "env"]) container.Remove(name);
            return item.ToJsonString();
        }
    }

    [Theory]
    [InlineData("default", 1)]
    [InlineData("default", 2)]
    [InlineData("production", 1)]
    [InlineData("production", 2)]
    public void A_release_is_read_and_written_back_byte_for_byte(string @namespace, int number)
    {
        var stored = Stored("ConfigMap", @namespace, $"shop.v{number}");
        var release = ReleaseOf(@namespace, number) with { Time = "" };
        var written = release.ToConfigMap();
        Assert.Equal(stored.Text("data", "release.json"), written.Text("data", "release.json"));
        Assert.True(JsonNode.DeepEquals(stored.At("metadata", "labels"), written.At("metadata", "labels")));
    }

    [Theory]
    [InlineData(1)]
    [InlineData(2)]
    public void An_Appfile_is_stored_with_the_same_bytes(int number) => Assert.Equal(
        ReleaseOf("default", number).Version.Settings.Document.ToJsonString(),
        ReadInput($"v{number}").Settings.Document.ToJsonString());

    [Fact]
    public void A_promotion_stores_the_same_settings()
    {
        var promoted = Promote(ReleaseOf("default", 2).Version, ReleaseOf("production", 1).Version);
        Assert.Equal(
            ReleaseOf("production", 2).Version.Settings.Document.ToJsonString(),
            promoted.Settings.Document.ToJsonString());
    }

    [Fact]
    public void An_unchanged_deploy_restarts_no_database_and_no_process_that_has_the_defaults()
    {
        var app = ReleaseOf("default", 2).Version with { Settings = ReadInput("v2").Settings, CheckedHost = "c.test" };
        var databases = AppDatabase.AllOf(app);
        Assert.Equal(["shop-postgres", "shop-redis"], databases.Select(database => database.Name));
        foreach (var database in databases)
        {
            // The record of 0.4 has no claims, which had none of the annotations that matter here.
            var claim = _golden.Items("stored").FirstOrDefault(item => item.Text("metadata", "name") == database.Claim);
            AssertSameSpec("StatefulSet", database.Name, database.On(claim ?? []).StatefulSetOf);
        }

        if (HasTodaysDefaults) AssertSameSpec("Deployment", "shop-web", stored => app.DeploymentOf("web", stored));

        void AssertSameSpec(string kind, string name, Func<JsonObject, JsonObject> update)
        {
            var stored = Stored(kind, "default", name);
            var updated = update(stored.DeepClone().AsObject());

            // The API server drops a field that is null.
            var sent = Regex.Replace(updated["spec"]!.ToJsonString(), @",""\w+"":null", "");
            Assert.Equal(stored["spec"]!.ToJsonString(), sent);
        }
    }

    [Fact]
    public void Settings_of_a_later_release_survive_a_rollback_and_a_promotion()
    {
        var configMap = Stored("ConfigMap", "default", "shop.v2");
        var data = JsonNode.Parse(configMap.Text("data", "release.json"))!;
        string[][] places = [[], ["processes", "web"], ["schedules", "tidy"], ["databases", "redis"]];
        foreach (var place in places) data["settings"].Object(place)!["later"] = "kept";
        configMap["data"]!["release.json"] = data.ToJsonString();
        var version = Read(configMap).Version;

        var rollback = DatabaseCarryOver.ForRollback(new ReleaseRequest(version, [], ""), version, []);
        var target = ReleaseOf("production", 1).Version;
        var promoted = Promote(version, target with { Settings = target.Settings.WithDatabases([]) });
        foreach (var next in (AppVersion[])[rollback.Version, promoted])
        {
            var written = new AppRelease(3, next, "", "").ToJson()["settings"];
            Assert.All(places, place => Assert.Equal("kept", written.Object(place).Text("later")));
        }
    }

    [Fact]
    public void An_invalid_Appfile_gets_the_same_message()
    {
        using var scratch = new Scratch();
        Assert.NotEmpty(_golden.Items("errors"));

        // Only the server rejects an unknown time zone.
        Assert.All(_golden.Items("errors").Where(golden => !golden.Text("appfile").Contains("Mars")), golden =>
        {
            File.WriteAllText(scratch[Appfile.FileName], golden.Text("appfile"));
            var error = Assert.Throws<UserException>(
                () => Appfile.Read(scratch.DirectoryPath, ["release", "web", "worker"]));

            // A list of the known fields may have grown.
            Assert.StartsWith(golden.Text("error"), $"error: {error.Message}");
        });
    }

    [Fact]
    public void Every_record_is_understood()
    {
        var undos = new List<UndoRecord>();
        var actions = new List<PendingAction>();
        foreach (var golden in _golden.Items("records"))
        {
            var stored = Annotated(golden.Text("key"), golden.Text("value"));
            if (UndoRecord.Read(stored) is { } undo) undos.Add(undo with { LockUid = "" });
            else actions.Add(PendingRecord.Read(stored)!.Action);
        }

        Assert.Contains(new UndoRecord("", "shop.v2", "1", 2), undos);
        Assert.Contains(undos, undo => undo is { Release: "shop.v1", IsNew: true, Replicas: null });
        Assert.Contains(actions, one => one is SelectRules { Count: 3, IfCommitted: [0, 1], IfReverted: [1, 2] });
        Assert.Equal(
            [PendingAction.ConfigSource, PendingAction.ConfigTarget, PendingAction.Created, PendingAction.Obsolete],
            actions.Where(action => action is not SelectRules).Distinct().OrderBy(action => action.Name));
    }

    [Theory]
    [InlineData("later,1")]
    [InlineData("rules,1,0")]
    [InlineData("rules,7,0,0")]
    public async Task An_action_that_is_unknown_or_does_not_fit_is_removed_without_effect(string action)
    {
        var store = new AppStore(_stage.Api, "ns", "shop");
        var held = _stage.Api.Create(Lease.Resource,
            TestPipeline.Parse($"metadata: {{name: shop.release, labels: {{{AppLabels.App}: shop}}}}"));
        var app = ReleaseOf("default", 1).Version with { Namespace = "ns", Hosts = ["a.test", "b.test"] };
        var ingress = app.IngressOf(null);
        ingress.Annotate(PendingRecord.Annotation, $"{held.Uid},shop.v1,{action}");
        var key = (await store.CreateAsync(IngressView.Resource, ingress, Stop)).Key;

        await ReleaseResolver.RecoverAsync(_stage.Api, held, Stop);

        var resolved = _stage.Api.Find(key)!.ToDocument();
        Assert.Null(PendingRecord.Read(resolved));
        Assert.Equal(["a.test", "b.test"], AppVersion.HostsOf(resolved));
    }

    private static (SortedDictionary<string, string> Processes, AppSettings Settings) ReadInput(string name)
    {
        var directory = Path.Combine(Repository.Root, Inputs, name);
        var processes = Procfile.Read(Path.Combine(directory, nameof(Procfile)));
        return (processes, Appfile.Read(directory, processes.Keys));
    }

    private static AppVersion Promote(AppVersion source, AppVersion target)
    {
        var merged = target with { Processes = source.Processes, Settings = Promotion.Merge(source, target) };
        var scheduled = AppSchedules.ForPromotion(merged, source);
        return DatabaseCarryOver.ForPromotion(scheduled, source, target, [], TerminalWriter.Null);
    }

    private static JsonObject Annotated(string key, string value)
    {
        var document = new JsonObject();
        document.Metadata().ObjectOrNew("annotations")[key] = value;
        return document;
    }

    private static AppRelease Read(JsonObject configMap)
    {
        var metadata = configMap.Metadata();
        var stored = new ResourceObject(
            ConfigMap.Resource, metadata.Text("namespace"), metadata.Text("name"), "uid", 1, JsonBytes.Of(configMap));
        return AppRelease.Of(stored);
    }

    private AppRelease ReleaseOf(string @namespace, int number) =>
        Read(Stored("ConfigMap", @namespace, $"shop.v{number}"));

    private JsonObject Stored(string kind, string @namespace, string name) => _golden.Items("stored").Single(item =>
        item.Text("kind") == kind && item.Text("metadata", "namespace") == @namespace
        && item.Text("metadata", "name") == name);
}
