using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using System.Text;
using ControlPlane.Api.Kinds.Apps;
using ControlPlane.Api.Kinds.ConfigMaps;
using ControlPlane.Api.Kinds.ControllerRevisions;
using ControlPlane.Api.Kinds.DatabaseServers;
using ControlPlane.Api.Kinds.NetworkPolicies;
using ControlPlane.Api.Kinds.PersistentVolumeClaims;
using ControlPlane.Api.Kinds.PersistentVolumes;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Kinds.Secrets;
using ControlPlane.Api.Kinds.Services;
using ControlPlane.Api.Kinds.StatefulSets;
using ControlPlane.Api.Kinds.VolumeCopies;
using ControlPlane.Controllers.Runtime.Operations;
using ControlPlane.Databases.Objects;
using ControlPlane.Databases.Planning;

namespace ControlPlane.Databases.Running;

/// <summary>Reads a database's objects, and carries out the planner's steps.</summary>
/// <param name="exec">Runs a command in a pod's container <c>postgres</c>.</param>
internal sealed class DatabaseRunner(IResourceClient client, PodExec exec, TimeProvider time)
{
    private const string Clash = "it exists and does not belong to this database; delete it, or choose another name";

    /// <summary>
    /// The order matters. Patroni's lock is read after the pods, so that it shows the last act of one that is gone, and
    /// the claims after the restores, so that they show the result of one that has ended.
    /// </summary>
    public async Task<DatabaseWorld> ReadAsync(
        DatabaseObjects database, DatabaseOperation operation, DatabaseServer? server, CancellationToken stop)
    {
        var items = new List<ResourceObject>();
        var labels = $"{AppLabels.App}={database.App},{AppLabels.Database}={database.Engine.Name}";
        foreach (var resource in (ResourceDescriptor[])[StatefulSet.Resource, Pod.Resource, ConfigMap.Resource,
            Secret.Resource, Service.Resource, NetworkPolicyView.Resource])
        {
            await AddAsync(resource, labels);
        }

        var first = new ObjectSnapshot(items);
        foreach (var name in first.All(StatefulSet.Resource).Select(RolloutSteps.FallbackOf))
        {
            if (string.IsNullOrEmpty(name)) continue;
            var key = new ResourceKey(ControllerRevision.Resource, database.Namespace, name);
            if (await client.FindAsync(key, stop) is { } revision) items.Add(revision);
        }

        var isRestoring = operation.Request.Action == DatabaseAction.Restore || database.Spec.Source is not null
            || first.All(ConfigMap.Resource).Any(map => map.At("data", DatabaseMembers.RestoreKey) is not null);
        if (isRestoring) await AddAsync(VolumeRestore.Resource);
        if (server is not null) await AddAsync(VolumeBackup.Resource);
        await AddAsync(PersistentVolumeClaim.Resource);
        if (server is not null) items.AddRange(await ReadForChecksAsync(database, server, items, stop));
        var isRotated = DatabaseCredentials.IsRotated(first.Find(Secret.Resource, database.Name));
        var readers = server is not null && isRotated ? await ListReadersAsync(database, operation, stop) : [];
        var now = DateTimeOffset.FromUnixTimeSeconds(time.GetUtcNow().ToUnixTimeSeconds());
        return new(database, new ObjectSnapshot(items), operation, now)
        {
            NewToken = NewToken,
            NewCertificate = NewCertificate,
            Server = server,
            Readers = new ObjectSnapshot(readers),
        };

        async Task AddAsync(ResourceDescriptor resource, string? selector = null)
        {
            var list = await client.ListAsync(resource, new(database.Namespace, selector), stop);
            items.AddRange(list.Items.Where(item =>
                resource.Group != "" || item.Name.StartsWith(database.App, StringComparison.Ordinal)));
        }
    }

    /// <summary>An operation that fails continues as a repair, and a repair ends.</summary>
    public async Task<StepOutcome<DatabaseOperation>> RunAsync(
        DatabaseWorld world, OperationStep step, CancellationToken stop)
    {
        var database = world.Declared;
        var runner = new StepRunner(client, database.Namespace, world.Now, database.Owns, Clash) { RunInPod = exec };
        var outcome = await runner.RunAsync(world.Operation, step, stop);
        if (outcome.Failure is not { } reason) return outcome;
        var operation = outcome.Operation;
        if (operation.Failure is not null) return new(operation, HasEnded: true);
        var failed = operation with { Failure = reason, Stage = DatabaseStage.Converging };
        return new(failed, HasEnded: operation.Request.Action == DatabaseAction.Repair);
    }

    public static string NewToken(int length) => RandomNumberGenerator.GetHexString(length, lowercase: true);

    // The pod of a check has none of the database's labels, which its Service selects.
    private async Task<List<ResourceObject>> ReadForChecksAsync(
        DatabaseObjects database, DatabaseServer server, List<ResourceObject> parts, CancellationToken stop)
    {
        var found = new List<ResourceObject>();
        var key = new ResourceKey(Pod.Resource, database.Namespace, database.CheckPodName);
        var pod = await client.FindAsync(key, stop);
        var owners = pod?.As<Pod>().Metadata.OwnerReferences;
        if (owners?.Any(owner => owner.Uid == server.Metadata.Uid) == true) found.Add(pod!);
        if (server.Status.Operation is null) return found;
        foreach (var claim in new ObjectSnapshot(parts).All(PersistentVolumeClaim.Resource).Where(database.Owns))
        {
            if (claim.Text("spec", "volumeName") is not [_, ..] name) continue;
            var volume = await client.FindAsync(new ResourceKey(PersistentVolume.Resource, null, name), stop);
            if (volume is not null) found.Add(volume);
        }

        return found;
    }

    // A namespace can have many pods, so the name is searched for before anything is parsed.
    private async Task<List<ResourceObject>> ListReadersAsync(
        DatabaseObjects database, DatabaseOperation operation, CancellationToken stop)
    {
        var name = Encoding.UTF8.GetBytes($"\"{database.Name}");
        var workloads = operation.Request.Action == DatabaseAction.Rotate ? ReaderSteps.Workloads : [];
        var readers = new List<ResourceObject>();
        foreach (var resource in workloads.Append(Pod.Resource))
        {
            var list = await client.ListAsync(resource, new(database.Namespace), stop);
            readers.AddRange(
                list.Items.Where(item => item.Content.Span.IndexOf(name) >= 0 && !database.Owns(item.ToDocument())));
        }

        readers.AddRange(await ReadConfigsAsync(database, stop));
        return readers;
    }

    // Only those with which a pod runs, because earlier releases keep theirs.
    private async Task<List<ResourceObject>> ReadConfigsAsync(DatabaseObjects database, CancellationToken stop)
    {
        var apps = database.Spec.Clients.Select(one => one.App).OfType<string>().Append(database.App);
        var selector = $"{AppLabels.App} in ({string.Join(',', apps)})";
        var pods = await client.ListAsync(Pod.Resource, new(database.Namespace, selector), stop);
        var names = pods.Items.Where(pod => pod.As<Pod>().IsAlive)
            .SelectMany(pod => ReaderSteps.SecretsInVariables(pod.ToDocument().Object("spec")))
            .Where(name => ReaderSteps.AppOfConfig(database, name) is not null);
        var configs = new List<ResourceObject>();
        foreach (var name in names.Distinct())
        {
            var config = await client.FindAsync(new ResourceKey(Secret.Resource, database.Namespace, name), stop);
            if (config is not null) configs.Add(config);
        }

        return configs;
    }

    // Self-signed and never renewed: it serves clients that require encryption without verification, as on Heroku.
    private string NewCertificate(string host)
    {
        using var key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        var request = new CertificateRequest("CN=postgres", key, HashAlgorithmName.SHA256);
        var names = new SubjectAlternativeNameBuilder();
        names.AddDnsName(host);
        request.CertificateExtensions.Add(names.Build());
        var now = time.GetUtcNow();
        using var certificate = request.CreateSelfSigned(now.AddDays(-1), now.AddYears(30));
        return $"{certificate.ExportCertificatePem()}\n{key.ExportPkcs8PrivateKeyPem()}";
    }
}
