using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.DaemonSets;
using ControlPlane.Api.Kinds.DatabaseServers;
using ControlPlane.Api.Kinds.Deployments;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Kinds.Secrets;
using ControlPlane.Api.Kinds.StatefulSets;
using ControlPlane.Controllers.Runtime.Operations;
using ControlPlane.Databases.Engines;
using ControlPlane.Databases.Objects;
using static ControlPlane.Controllers.Runtime.Operations.Steps;

namespace ControlPlane.Databases.Planning;

/// <summary>Restarts the workloads that read a database's Secrets after a rotation, and finds what is left.</summary>
internal static class ReaderSteps
{
    /// <summary>Jobs and bare pods are never restarted, because they would lose their work.</summary>
    public static IReadOnlyList<ResourceDescriptor> Workloads { get; } =
        [Deployment.Resource, StatefulSet.Resource, DaemonSet.Resource];

    public static OperationStep? Restart(DatabaseWorld world)
    {
        if (world.Request.Action != DatabaseAction.Rotate) return null;
        var grant = world.Server?.Metadata.Annotations?.GetValueOrDefault(DatabaseAnnotations.MayRestart)?.Split(' ');
        if (grant is null || grant[0] != world.Request.Token || !HasPublishedNewPassword(world)) return null;
        return Workloads.Where(resource => grant.Contains(resource.Plural)).FirstStep(
            resource => world.Readers.All(resource).FirstStep(workload => Restart(world, resource, workload)));
    }

    /// <summary>Returns the pods that have had a password in their environment since before its replacement.</summary>
    public static List<string> StalePodsOf(DatabaseWorld world)
    {
        if (!world.Credentials.TryGetTime(out var rotatedAt, "metadata", "creationTimestamp")) return [];
        var stale = world.Readers.All(Pod.Resource)
            .Where(pod => !pod.IsTerminating() && NamesSecret(world, SecretsInVariables(pod.Object("spec"))))
            .Where(pod => pod.Items("status", "containerStatuses").Any(container =>
                container.TryGetTime(out var startedAt, "state", "running", "startedAt") && startedAt < rotatedAt));
        return [.. stale.Select(pod => $"pod/{pod.Text("metadata", "name")}")];
    }

    /// <summary>Returns the app to which a Secret belongs if that is a copy of a client's config, or null.</summary>
    public static string? AppOfConfig(DatabaseObjects database, string secret) =>
        secret.Split(".config-") is [var app, _]
        && (app == database.App || database.Spec.Clients.Any(client => client.App == app)) ? app : null;

    /// <summary>Returns the apps that run with a copy of the URL from before a rotation.</summary>
    public static List<string> StaleAppsOf(DatabaseWorld world)
    {
        if (world.Credentials is null) return [];
        var host = $"@{world.Declared.Host}:";
        var user = world.Declared.Engine == DatabaseEngine.Postgres ? "://app:" : "://default:";
        var password = DatabaseCredentials.PasswordOf(world.Credentials);
        var stale = world.Readers.All(Secret.Resource).Where(config => (config.Object("data") ?? [])
            .Select(entry => DatabaseCredentials.Decode(entry.Value.Text()))
            .Any(value => value.Contains(user) && value.Contains(host) && !value.Contains(password)));
        var apps = stale.Select(config => AppOfConfig(world.Declared, config.Text("metadata", "name")));
        return [.. apps.OfType<string>().Distinct()];
    }

    public static IEnumerable<string> SecretsInVariables(JsonObject? pod) =>
        pod.Items("initContainers").Concat(pod.Items("containers")).SelectMany(container =>
            container.Items("env").Select(variable => variable.Text("valueFrom", "secretKeyRef", "name"))
                .Concat(container.Items("envFrom").Select(source => source.Text("secretRef", "name"))));

    private static bool HasPublishedNewPassword(DatabaseWorld world)
    {
        var uid = world.Credentials.TextOrNull("metadata", "uid");
        if (uid is null || world.Operation.Subject is null || uid == world.Operation.Subject) return false;
        var published = world.Snapshot.Find(Secret.Resource, world.Declared.UrlSecretName);
        return published is null || DatabaseCredentials.PasswordOf(published)
            == DatabaseCredentials.PasswordOf(world.Credentials!);
    }

    private static OperationStep? Restart(DatabaseWorld world, ResourceDescriptor resource, JsonObject stored)
    {
        var pod = stored.Object("spec", "template", "spec");
        var secrets = SecretsInVariables(pod).Concat(SecretsInVolumes(pod));
        if (stored.IsTerminating() || !NamesSecret(world, secrets)) return null;
        var annotation = $"controlplane.dev/rotated-{world.Declared.Name}";
        var uid = world.Credentials.Text("metadata", "uid");
        var edit = Edit(resource, stored, workload => workload.Object("spec", "template")!.Annotate(annotation, uid));
        var label = $"{resource.Kind.Kind.ToLowerInvariant()}/{stored.Text("metadata", "name")}";
        return edit is null ? null : edit with { Note = $"restarting {label}" };
    }

    private static bool NamesSecret(DatabaseWorld world, IEnumerable<string> secrets) =>
        secrets.Any(name => name == world.Declared.Name || name == world.Declared.UrlSecretName);

    private static IEnumerable<string> SecretsInVolumes(JsonObject? pod) => pod.Items("volumes").SelectMany(volume =>
        volume.Items("projected", "sources").Select(source => source.Text("secret", "name"))
            .Append(volume.Text("secret", "secretName")));
}
