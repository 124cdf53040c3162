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
using ControlPlane.Databases.Objects;
using ControlPlane.Databases.Planning;
using static ControlPlane.Databases.Planning.DatabaseStep;

namespace ControlPlane.Databases.Running;

/// <summary>Runs a command in a pod's container <c>postgres</c>, and returns why it failed, or null.</summary>
internal delegate Task<string?> DatabaseExec(Pod pod, string[] command, CancellationToken stop);

/// <summary>An operation after a step.</summary>
internal sealed record StepOutcome(DatabaseOperation Operation, bool IsWaiting = false, bool HasEnded = false);

/// <summary>Reads a database's objects, and carries out the planner's steps, for the leader or a client.</summary>
/// <param name="exec">Null if the caller has no way to pods.</param>
internal sealed class DatabaseRunner(IResourceClient client, DatabaseExec? exec, TimeProvider time)
{
    private const int NotesMax = 30;

    // As in earlier releases, whose clients may write the same objects.
    private static readonly WriteQuery Query = new("controlplane-deploy");

    private static readonly TimeSpan ExecTimeout = TimeSpan.FromMinutes(2), CheckTimeout = TimeSpan.FromSeconds(20);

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

        var first = new DatabaseSnapshot(items);
        foreach (var name in first.All(StatefulSet.Resource).Select(RolloutSteps.FallbackOf))
        {
            if (string.IsNullOrEmpty(name)) continue;
            var key = new ResourceKey(ControllerRevision.Resource, database.Namespace, name);
            if (await FindIfPermittedAsync(key, stop) is { } revision) items.Add(revision);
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
        return new(database, new DatabaseSnapshot(items), operation, now)
        {
            NewToken = NewToken,
            NewCertificate = NewCertificate,
            Server = server,
            CanExec = exec is not null,
            Readers = new DatabaseSnapshot(readers),
        };

        async Task AddAsync(ResourceDescriptor resource, string? selector = null)
        {
            var list = await client.ListAsync(resource, new(database.Namespace, selector), stop);
            items.AddRange(list.Items.Where(item =>
                resource.Group != "" || item.Name.StartsWith(database.App, StringComparison.Ordinal)));
        }
    }

    /// <summary>A rejected write fails the operation, and one that has lost a race leaves it unchanged.</summary>
    public async Task<StepOutcome> RunAsync(DatabaseWorld world, DatabaseStep step, CancellationToken stop)
    {
        try
        {
            return await RunAsync(world, step, world.Operation, stop);
        }
        catch (ApiException race) when (race.Status.Code is 404 or 409)
        {
            return new(world.Operation, IsWaiting: true);
        }
        catch (ApiException rejection) when (rejection.Status.Code is 400 or 403 or 422)
        {
            return Abort(world.Operation, rejection.Message);
        }
    }

    public static StepOutcome Abort(DatabaseOperation operation, string reason)
    {
        if (operation.Failure is not null) return new(operation, HasEnded: true);
        var failed = operation with { Failure = reason, Stage = DatabaseStage.Converging };
        return new(failed, HasEnded: operation.Request.Action == DatabaseAction.Repair);
    }

    public static string NewToken(int length) => RandomNumberGenerator.GetHexString(length, lowercase: true);

    private async Task<StepOutcome> RunAsync(
        DatabaseWorld world, DatabaseStep step, DatabaseOperation operation, CancellationToken stop)
    {
        if (step is Save save) operation = save.Operation;
        if (step.Note is { } note && !operation.Notes.Contains(note) && operation.Notes.Length < NotesMax)
        {
            operation = operation with { Notes = operation.Notes.Add(note) };
        }

        var progress = new StepOutcome(operation with { WaitingFor = null, WaitingSince = null });
        switch (step)
        {
            case Write write:
                await WriteAsync(world.Declared, write, stop);
                return progress;
            case Attempt attempt:
                return await AttemptAsync(world, attempt, operation, stop);
            case Batch batch:
                foreach (var part in batch.Steps) progress = await RunAsync(world, part, progress.Operation, stop);
                return progress;
            case Exec command:
                return await RunAsync(world, await ExecAsync(command, stop), operation, stop);
            case Wait wait:
                var since = operation.WaitingFor == wait.Reason ? operation.WaitingSince : world.Now;
                return new(operation with { WaitingFor = wait.Reason, WaitingSince = since }, IsWaiting: true);
            case Fail failure:
                return Abort(operation, failure.Reason);
            default:
                return progress with { HasEnded = step is Done };
        }
    }

    private async Task<StepOutcome> AttemptAsync(
        DatabaseWorld world, Attempt attempt, DatabaseOperation operation, CancellationToken stop)
    {
        try
        {
            return await RunAsync(world, attempt.Step, operation, stop);
        }
        catch (ApiException rejection) when (rejection.Status.Code is 400 or 403 or 422)
        {
            return await RunAsync(world, attempt.IfRejected(rejection.Status), operation, stop);
        }
    }

    private async Task<DatabaseStep> ExecAsync(Exec step, CancellationToken stop)
    {
        if (exec is null) return new Fail("postgres has an unfinished change; run `controlplane deploy`");
        using var timeout = CancellationTokenSource.CreateLinkedTokenSource(stop);
        timeout.CancelAfter(step.IsQuick ? CheckTimeout : ExecTimeout);
        string? problem;
        try
        {
            problem = await exec(step.Target, step.Command, timeout.Token);
        }
        catch (OperationCanceledException) when (!stop.IsCancellationRequested)
        {
            problem = $"pod/{step.Target.Metadata.Name} does not respond";
        }

        if (problem is null) return step.Then;
        return step.Otherwise is Fail failure ? new Fail($"{failure.Reason}\n{problem}") : step.Otherwise;
    }

    private async Task WriteAsync(DatabaseObjects database, Write write, CancellationToken stop)
    {
        var document = write.Document;
        var key = new ResourceKey(write.Resource, database.Namespace, document.Text("metadata", "name"));
        if (write.How is Verb.Delete or Verb.ForceDelete)
        {
            var graceSeconds = write.How == Verb.ForceDelete ? 0 : (long?)null;
            var query = new DeleteQuery(DeletePropagation.Background, graceSeconds, document.Text("metadata", "uid"));
            await client.DeleteIfExistsAsync(key, query, stop);
            return;
        }

        if (write.How == Verb.DryRun)
        {
            var dryRun = Query with { DryRun = true };
            await client.CreateAsync(key.Resource, key.Namespace, JsonBytes.Of(document), dryRun, stop);
            return;
        }

        var stored = write.How == Verb.Update ? null : (await client.FindAsync(key, stop))?.ToDocument();
        if (stored is not null && !database.Owns(stored))
        {
            throw ApiErrors.Forbidden(key.Resource, key.Name,
                "it exists and does not belong to this database; delete it, or choose another name");
        }

        if (write.How == Verb.Create || (write.How == Verb.Replace && stored is null))
        {
            await client.CreateAsync(key.Resource, key.Namespace, JsonBytes.Of(document), Query, stop);
            return;
        }

        if (stored is not null) document.Metadata().Restore("resourceVersion", stored.Metadata());
        await client.UpdateAsync(key, null, JsonBytes.Of(document), Query, stop);
    }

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
        foreach (var claim in new DatabaseSnapshot(parts).All(PersistentVolumeClaim.Resource).Where(database.Owns))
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

    private async Task<ResourceObject?> FindIfPermittedAsync(ResourceKey key, CancellationToken stop)
    {
        try
        {
            return await client.FindAsync(key, stop);
        }
        catch (ApiException denied) when (denied.Status.Code == 403)
        {
            // Only a revert needs it.
            return null;
        }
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
