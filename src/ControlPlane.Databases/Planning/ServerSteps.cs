using System.Text.Json;
using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.Apps;
using ControlPlane.Api.Kinds.ConfigMaps;
using ControlPlane.Api.Kinds.DatabaseServers;
using ControlPlane.Api.Kinds.NetworkPolicies;
using ControlPlane.Api.Kinds.PersistentVolumeClaims;
using ControlPlane.Api.Kinds.Secrets;
using ControlPlane.Api.Kinds.Services;
using ControlPlane.Api.Kinds.StatefulSets;
using ControlPlane.Api.Kinds.VolumeCopies;
using ControlPlane.Api.Views;
using ControlPlane.Controllers.Runtime.Operations;
using ControlPlane.Databases.Engines;
using ControlPlane.Databases.Objects;
using static ControlPlane.Controllers.Runtime.Operations.Steps;

namespace ControlPlane.Databases.Planning;

/// <summary>What follows a DatabaseServer at all times, whatever its operation does or waits for.</summary>
internal static class ServerSteps
{
    public const string Finalizer = "controlplane.dev/database-claims";

    private static readonly TimeSpan Retention = PreviousClaim.RetentionDays * TimeSpan.FromDays(1);

    /// <summary>Returns writes that do not depend on each other.</summary>
    public static IEnumerable<OperationStep> Publish(DatabaseWorld world, JsonObject server)
    {
        var name = world.Declared.Name;
        List<OperationStep?> steps =
        [
            AdmitClients(world),
            SetFinalizer(server, isWanted: world.Declared.Spec.DeletionPolicy == "Delete"),
            .. world.Claims.Select(claim => SetDeletionTime(claim, null)),
            .. DatabaseMembers.All.Select(member => Adopt(StatefulSet.Resource, world.SetOf(member))),
            Adopt(Service.Resource, world.Snapshot.Find(Service.Resource, name)),
            Adopt(NetworkPolicyView.Resource, world.Snapshot.Find(NetworkPolicyView.Resource, name)),
            PublishUrl(world),
            RecordVersion(world),
        ];
        return steps.OfType<OperationStep>();

        OperationStep? Adopt(ResourceDescriptor resource, JsonObject? stored) =>
            Edit(resource, stored, item => world.Own(item));
    }

    /// <summary>Returns the patch that gives the spec the version that an operation has chosen, or null.</summary>
    public static JsonObject? AdoptVersion(DatabaseWorld world)
    {
        var spec = world.Server!.Spec;
        var target = DatabaseWorld.TargetOf(spec, world.Request);
        if (target.Version != world.DataVersion || ReferenceEquals(target, spec)) return null;
        var fields = new JsonObject { ["version"] = target.Version, ["image"] = target.Image, ["patroniImage"] = null };
        return new JsonObject { ["spec"] = fields };
    }

    /// <summary>Carries out the deletion policy of an object that is being deleted.</summary>
    public static OperationStep? Release(DatabaseWorld world, JsonObject server, string clusterId)
    {
        var retired = world.Claims.Where(_ => world.Declared.Spec.DeletionPolicy == "Delete")
            .Where(claim => claim.Annotation(DatabaseAnnotations.DeleteAfter) is null);
        var mark = $"{Timestamps.Format(world.Now + Retention)} {clusterId}";
        return retired.FirstStep(claim => SetDeletionTime(claim, mark)) ?? SetFinalizer(server, isWanted: false);
    }

    /// <summary>Deletes what a deleted object has left, once all of its claims have expired and nothing runs.</summary>
    /// <param name="isInUse">Whether any pod or StatefulSet names one of the claims.</param>
    public static OperationStep? Sweep(DatabaseWorld world, string clusterId, bool isInUse)
    {
        // In a restored cluster, the object may have returned after the backup.
        var isExpired = world.Claims.Any() && world.Claims.All(claim =>
            claim.Annotation(DatabaseAnnotations.DeleteAfter)?.Split(' ', 2) is [var text, var cluster]
            && cluster == clusterId && Timestamps.TryParse(text, out var time) && time < world.Now);
        if (!isExpired) return null;
        if (isInUse) return world.Claims.FirstStep(claim => SetDeletionTime(claim, null));
        return Delete(ConfigMap.Resource, world.StateRecord)
            ?? Delete(Secret.Resource, world.MemberSecret)
            ?? Delete(Secret.Resource, world.Credentials)
            ?? world.Claims.FirstStep(claim => Delete(PersistentVolumeClaim.Resource, claim));
    }

    /// <summary>Whether a client that does not know the kind has destroyed the database of an app.</summary>
    public static bool IsDestroyed(DatabaseWorld world) => world.IsOfApp && world.Server?.Status.Version is not null
        && world.Claims.All(claim => claim.IsTerminating()) && !world.Snapshot.All(StatefulSet.Resource).Any()
        && world.Snapshot.Find(Service.Resource, world.Declared.Name) is null;

    private static OperationStep? SetDeletionTime(JsonObject claim, string? time) =>
        Edit(PersistentVolumeClaim.Resource, claim, one => one.Annotate(DatabaseAnnotations.DeleteAfter, time));

    private static OperationStep? SetFinalizer(JsonObject stored, bool isWanted)
    {
        var finalizers = stored.Texts("metadata", "finalizers");
        if (finalizers.Remove(Finalizer) == isWanted) return null;
        if (isWanted) finalizers.Add(Finalizer);
        return Edit(DatabaseServer.Resource, stored, server => server.Metadata().SetTexts("finalizers", finalizers));
    }

    // A policy of its own, so that users' edits to the first one stay.
    private static OperationStep? AdmitClients(DatabaseWorld world)
    {
        var database = world.Declared;
        var name = $"{database.Name}-clients";
        var stored = world.Snapshot.Find(NetworkPolicyView.Resource, name);
        if (database.Spec.Clients.IsEmpty) return Delete(NetworkPolicyView.Resource, stored);
        var policy = database.NewPolicy();
        policy.Metadata()["name"] = name;
        var rule = policy.Items("spec", "ingress").Single();
        rule["from"] = new JsonArray([.. database.Spec.Clients.Select(PeerOf)]);
        rule.Items("ports").Single()["protocol"] = "TCP";
        return Put(world, NetworkPolicyView.Resource, policy, "spec");

        static JsonNode PeerOf(DatabaseClient client)
        {
            var selector = client.PodSelector is { } given
                ? JsonSerializer.SerializeToNode(given, LabelSelectorSpec.TypeInfo)
                : new JsonObject { ["matchLabels"] = new JsonObject { [AppLabels.App] = client.App } };
            return new JsonObject { ["podSelector"] = selector };
        }
    }

    // An app has the URL in its config, and its quota may have no room for another Secret.
    private static OperationStep? PublishUrl(DatabaseWorld world)
    {
        var database = world.Declared;
        var secret = database.NewObject(Secret.Resource, database.UrlSecretName);
        var exists = world.Snapshot.Find(Secret.Resource, database.UrlSecretName) is not null;
        if (world.Credentials is null || (world.IsOfApp && database.Spec.Clients.IsEmpty && !exists)) return null;
        var password = DatabaseCredentials.PasswordOf(world.Credentials);
        var isPostgres = database.Engine == DatabaseEngine.Postgres;
        List<(string Key, string Value)> parts =
        [
            ("url", database.UrlOf(password)), ("host", database.Host), ("port", $"{database.Engine.Port}"),
            ("username", isPostgres ? "app" : "default"), ("password", password),
            ("database", isPostgres ? "app" : "0"),
            .. database.Extra.Select(extra => ($"url-{extra}", database.UrlOf(password, extra))),
        ];
        foreach (var (key, value) in parts) secret.ObjectOrNew("data")[key] = DatabaseCredentials.Encode(value);
        return Put(world, Secret.Resource, secret, "data");
    }

    private static OperationStep? RecordVersion(DatabaseWorld world)
    {
        if (world.IsOfApp || !DatabaseWorld.IsLabeledWithVersion(world.ClaimOf(DatabaseMembers.First))) return null;
        var map = world.Declared.NewObject(ConfigMap.Resource, world.Declared.StateName);
        map.ObjectOrNew("data")[DatabaseWorld.VersionKey] = $"{world.Database.Version}";
        return world.StateRecord is null ? Create(ConfigMap.Resource, map)
            : Edit(ConfigMap.Resource, world.StateRecord, stored => stored.Restore("data", map));
    }

    private static OperationStep? Put(
        DatabaseWorld world, ResourceDescriptor resource, JsonObject wanted, string field) =>
        world.Snapshot.Find(resource, wanted.Text("metadata", "name")) is { } stored
            ? Edit(resource, stored, item => world.Own(item).Restore(field, wanted))
            : Create(resource, world.Own(wanted));
}
