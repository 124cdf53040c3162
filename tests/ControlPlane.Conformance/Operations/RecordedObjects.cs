using System.Text.Json.Nodes;
using System.Text.RegularExpressions;
using ControlPlane.Api.Kinds.CronJobs;
using ControlPlane.Client.Http;
using ControlPlane.Harness;
using ControlPlane.Replica;
using ControlPlane.Replica.Offline;

namespace ControlPlane.Conformance.Operations;

/// <summary>
/// The objects in a release's snapshot, as that release stored them. No server reads them first, so no migration can
/// change what a test expects.
/// </summary>
internal sealed class RecordedObjects
{
    private const string ChangesFile = "tests/releases/expected-changes.txt";

    private static readonly Regex[] ExpectedChanges =
    [
        .. Repository.Read(ChangesFile).Split('\n').Where(line => line.Length > 0 && line[0] != '#')
            .Select(line => new Regex($@"^(?:{line})(?:$|[ .\[])")),
    ];

    private static readonly Regex ChangesOfSuspension = new(
        @"^Job \S+ \.(metadata\.(generation|managedFields)|spec\.suspend|status\.(?!succeeded|completedIndexes))"
        + @"|^Pod \S+ \.(metadata\.(uid|creationTimestamp|generation|managedFields)|spec\.nodeName|status)");

    // A restore deletes a controller's pods that have no node, and the hold gates their replacements.
    private static readonly Regex PodCounts = new(
        @"^(ResourceQuota|\w*Set|Deployment|ReplicationController|PodDisruptionBudget) "
        + @"\S+ \.(status|metadata\.managedFields)");

    private readonly List<JsonObject> _documents = [];

    /// <param name="keyFile">Decrypts the Secrets. It need not exist if they are in plaintext.</param>
    public RecordedObjects(string snapshot, string keyFile)
    {
        var keys = (File.Exists(keyFile) ? File.ReadAllLines(keyFile) : [])
            .Select(line => line.Split('#')[0].Trim()).Where(line => line.Length > 0)
            .Select(line => new EncryptionKey(Convert.FromBase64String(line))).ToDictionary(key => key.Id);
        foreach (var record in SnapshotFile.ViewOf(snapshot).Range(ReadOnlyMemory<byte>.Empty, null))
        {
            // These describe the servers' processes and credentials, and are not objects.
            if (record.Key.Span.StartsWith("/registry/controlplane.dev/key_records/"u8)) continue;
            var stored = record.Value.Span;
            var json = EncryptionKey.IdIn(stored) is { } id ? keys[id].Open(stored, record.Key.Span) : stored;
            _documents.Add(JsonNode.Parse(json)!.AsObject());
        }
    }

    public IReadOnlyList<JsonObject> Documents => _documents;

    /// <summary>Whether the server runs on a restore, which suspends unfinished Jobs and deletes their pods.</summary>
    public bool IsRestored { get; set; }

    /// <summary>Requires that the server has each recorded value, apart from the expected changes.</summary>
    /// <returns>The objects as they are now.</returns>
    public async Task<List<ResourceObject>> RequireServedAsync(ApiConnection connection, CancellationToken stop)
    {
        var client = new HttpResourceClient(connection);
        var discovery = new ResourceDiscovery(connection);
        var served = new List<ResourceObject>();
        var unexpected = new List<string>();
        var kinds = _documents.GroupBy(one => GroupVersionKind.From(one.Text("apiVersion"), one.Text("kind")));
        foreach (var documents in kinds)
        {
            var kind = documents.Key;
            var resource = await discovery.FindAsync(kind, stop);
            Assert.True(resource is not null, $"{kind} is no longer served");
            // Controllers delete these by age, as soon as the server starts on old data.
            if (kind.Kind is "Event" or "CertificateSigningRequest") continue;
            foreach (var recorded in documents)
            {
                var metadata = recorded.Metadata();
                var key = new ResourceKey(resource, metadata.TextOrNull("namespace"), metadata.Text("name"));
                var isStopped = IsRestored && kind.Kind == "Pod" && MayStartAgain(recorded);
                var isReplaced = isStopped && recorded.Items("metadata", "ownerReferences")
                    .Any(owner => owner["controller"]?.GetValue<bool>() == true);

                // A pod without a controller is absent for a moment, while the hold creates it again.
                var item = await Eventually.BecomesAsync(
                    () => client.FindAsync(key, stop), found => found is not null || !isStopped || isReplaced);
                if (item is not null) served.Add(item);
                if (isReplaced) continue;
                var isSuspended = item?.ToDocument().At("metadata", "labels", RestoredWork.SuspendedLabel) is not null;
                unexpected.AddRange(Compare($"{kind.Kind} {key.Namespace}/{key.Name} ", recorded, item?.ToDocument())
                    .Where(change => !(isSuspended && ChangesOfSuspension.IsMatch(change.Path)))
                    .Where(change => !(IsRestored && PodCounts.IsMatch(change.Path)))
                    .Where(change => !(isSuspended && IsDroppedEmptyValue(change)))
                    .Where(change => !(isSuspended && IsAddedTokenVolume(change)))
                    .Where(change => !ExpectedChanges.Any(expected => expected.IsMatch(change.Path)))
                    .Select(change => $"{change.Path}: {Show(change.Recorded)} is now {Show(change.Served)}"));
            }
        }

        Assert.True(unexpected.Count == 0,
            $"stored values have changed; if that is intended, list them in {ChangesFile}:\n"
            + string.Join('\n', unexpected));
        return served;
    }

    // The first releases stored them, and any write removes them.
    private static bool IsDroppedEmptyValue(Change change) =>
        change.Served is null && change.Recorded?.ToJsonString() is "{}" or "[]" or "\"\"" or "false";

    // Admission now declares the token that the agent gives to the pods of early releases.
    private static bool IsAddedTokenVolume(Change change) =>
        change.Recorded is null && change.Served.Text("name").StartsWith("kube-api-access-", StringComparison.Ordinal);

    private static bool MayStartAgain(JsonObject pod) => pod.Text("status", "phase") is not ("Succeeded" or "Failed")
        && (pod.Text("spec", "nodeName") == "" || pod.Text("spec", "restartPolicy") != "Always");

    // An object may gain fields. A list may gain elements only if they have names, as conditions do.
    private static IEnumerable<Change> Compare(string path, JsonNode? recorded, JsonNode? served)
    {
        if (recorded is JsonObject fields && served is JsonObject current)
        {
            return fields.SelectMany(field => Compare($"{path}.{field.Key}", field.Value, current[field.Key]));
        }

        if (recorded is not JsonArray before || served is not JsonArray after)
        {
            return JsonNode.DeepEquals(recorded, served) ? [] : [new Change(path, recorded, served)];
        }

        if (path.EndsWith(".conditions", StringComparison.Ordinal) || IsManagedFields(path))
        {
            return before.SelectMany(element => Compare($"{path}[{NameIn(path, element)}]", element,
                after.FirstOrDefault(other => NameIn(path, other) == NameIn(path, element))));
        }

        return Enumerable.Range(0, Math.Max(before.Count, after.Count)).SelectMany(
            index => Compare($"{path}[{index}]", before.ElementAtOrDefault(index), after.ElementAtOrDefault(index)));
    }

    private static bool IsManagedFields(string path) => path.EndsWith(".managedFields", StringComparison.Ordinal);

    private static string NameIn(string path, JsonNode? element) => IsManagedFields(path)
        ? $"{element.Text("manager")},{element.Text("operation")},{element.Text("subresource")}"
        : element.Text("type");

    private static string Show(JsonNode? value)
    {
        var json = value?.ToJsonString() ?? "absent";
        return json.Length <= 200 ? json : $"{json[..200]}…";
    }

    private sealed record Change(string Path, JsonNode? Recorded, JsonNode? Served);
}
