using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.ConfigMaps;
using ControlPlane.Api.Kinds.Secrets;
using ControlPlane.Api.Kinds.StatefulSets;
using ControlPlane.Controllers.Runtime.Operations;
using ControlPlane.Databases.Objects;
using static ControlPlane.Controllers.Runtime.Operations.OperationStep;
using static ControlPlane.Controllers.Runtime.Operations.Steps;

namespace ControlPlane.Databases.Planning;

/// <summary>Creates and changes Patroni's ConfigMaps, and its access to them.</summary>
internal static class PatroniSteps
{
    private const string SettingsAnnotation = "config";

    private const string StrictKey = "synchronous_mode_strict";

    // In Patroni's settings, until the first standby of a conversion is synchronous. It tells that from a user's edit.
    private const string FirstCopyKey = "controlplane_first_copy";

    /// <summary>The ConfigMaps come last, so that they show that the rest exists.</summary>
    public static OperationStep? CreateMissing(DatabaseWorld world)
    {
        var members = world.Members;
        var isRunning = world.IsFirstAMember || world.HasStandbySets;
        if (world.MemberSecret is not { } secret)
        {
            return isRunning ? new Fail($"secret/{members.SharedName} is missing; restore it from a cluster backup")
                : Create(Secret.Resource, members.NewSecret(world.NewToken(32), world.NewToken(32)));
        }

        var missing = members.ConfigMapNames.Where(name => world.MapOf(name) is null).ToList();
        if (missing.Count == 0) return null;
        var access = isRunning ? [] : members.NewAccess();
        var steps = access.Select(one => Replace(one.Resource, one.Document));
        return All(steps.Concat(missing.Select(name => Replace(ConfigMap.Resource, members.NewConfigMap(name)))));

        // The garbage collector deletes what the Secret owns, which the role edit could not.
        OperationStep Replace(ResourceDescriptor resource, JsonObject document)
        {
            document.Metadata()["ownerReferences"] = new JsonArray(new JsonObject
            {
                ["apiVersion"] = "v1",
                ["kind"] = "Secret",
                ["name"] = members.SharedName,
                ["uid"] = secret.Text("metadata", "uid"),
            });
            return new Write(Verb.Replace, resource, document);
        }
    }

    /// <summary>Forgets the leader and the standbys, and lets a history start. No Patroni may be running.</summary>
    /// <param name="commitsAlone">Whether writes go on until a standby has copied the data.</param>
    public static OperationStep? Reset(DatabaseWorld world, string history, bool commitsAlone = false) =>
        world.Members.ConfigMapNames.FirstStep(name => Edit(ConfigMap.Resource, world.MapOf(name), map =>
        {
            var keys = (map.Object("metadata", "annotations") ?? []).Select(pair => pair.Key).ToList();
            foreach (var key in keys.Where(key => key != SettingsAnnotation)) map.Annotate(key, null);
            if (name != world.Members.ConfigName) return;
            ChangeSettings(map, settings => settings["pause"] = false);
            ChangeSettings(map, settings => SetFirstCopy(settings, commitsAlone));
            map["data"] = new JsonObject { [MemberObjects.SeedKey] = history, [DatabaseWorld.HistoryKey] = history };
        }));

    /// <summary>Whether the primary commits alone. Patroni promotes no standby that is not synchronous.</summary>
    public static bool IsInFirstCopy(DatabaseWorld world) =>
        world.IsFirstAMember && SettingsOf(world).Has(FirstCopyKey);

    /// <summary>Makes every commit wait for a standby, once there is a synchronous one.</summary>
    public static OperationStep? EndFirstCopy(DatabaseWorld world)
    {
        var standbys = world.MapOf(world.Members.SyncName).Annotation("sync_standby");
        if (!IsInFirstCopy(world) || string.IsNullOrEmpty(standbys)) return null;
        return Edit(ConfigMap.Resource, world.PatroniConfig,
            map => ChangeSettings(map, settings => SetFirstCopy(settings, false)));
    }

    /// <param name="isSeed">Whether only the first member may run.</param>
    public static OperationStep? SetHistory(DatabaseWorld world, string history, bool isSeed) =>
        Edit(ConfigMap.Resource, world.PatroniConfig, map =>
        {
            var data = map.ObjectOrNew("data");
            data[DatabaseWorld.HistoryKey] = history;
            if (isSeed) data[MemberObjects.SeedKey] = history;
            else data.Remove(MemberObjects.SeedKey);
        });

    /// <summary>Records a restore and suspends failovers, or with null, ends both.</summary>
    public static OperationStep? SetRestore(DatabaseWorld world, string? volume) =>
        Edit(ConfigMap.Resource, world.PatroniConfig, map =>
        {
            ChangeSettings(map, settings => settings["pause"] = volume is not null);
            if (volume is null) map.Object("data")?.Remove(DatabaseMembers.RestoreKey);
            else map.ObjectOrNew("data")[DatabaseMembers.RestoreKey] = volume;
        });

    /// <summary>Follows the templates, so that a reverted one takes its parameters back.</summary>
    public static OperationStep? SetParameters(DatabaseWorld world)
    {
        var declared = world.AppliesSettings ? PostgresParameters.Declared(world.Database.Spec) : null;
        if (declared is null && world.Operation.Failure is null) return null;
        if (declared is null && world.SetOf(world.Primary ?? DatabaseMembers.First) is { } set)
        {
            declared = PostgresParameters.DeclaredIn(MemberTemplate.ContainerOf(set));
        }

        return declared is null ? null : Edit(ConfigMap.Resource, world.PatroniConfig,
            map => ChangeSettings(map, settings => PostgresParameters.CopyTo(settings, declared)));
    }

    /// <summary>Whether a member's server runs with other parameters than Patroni's ConfigMap has.</summary>
    public static bool IsRestartPending(DatabaseWorld world) => DatabaseMembers.All.Any(member =>
        world.PodOf(member)?.Metadata.Annotations?.GetValueOrDefault("status") is { } state
        && state.Contains("\"pending_restart\":true", StringComparison.Ordinal));

    public static JsonObject SettingsOf(DatabaseWorld world) => Parse(world.PatroniConfig);

    private static void SetFirstCopy(JsonObject settings, bool isFirstCopy)
    {
        if (settings.Has(FirstCopyKey) == isFirstCopy) return;
        settings[StrictKey] = !isFirstCopy;
        if (isFirstCopy) settings[FirstCopyKey] = true;
        else settings.Remove(FirstCopyKey);
    }

    private static JsonObject Parse(JsonObject? map) =>
        JsonNode.Parse(map.Annotation(SettingsAnnotation) ?? "{}") as JsonObject ?? [];

    private static void ChangeSettings(JsonObject map, Action<JsonObject> change)
    {
        var settings = Parse(map);
        change(settings);
        if (!JsonNode.DeepEquals(settings, Parse(map))) map.Annotate(SettingsAnnotation, settings.ToJsonString());
    }
}
