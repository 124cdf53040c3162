using System.Text;
using System.Text.Json;
using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.ApiServer.Storage;
using ControlPlane.Replica;
using ControlPlane.Store;
using ControlPlane.Store.Commands;

namespace ControlPlane.ApiServer.Pki;

/// <summary>
/// One table of JSON records with which servers coordinate keys (docs/internals/formats/encryption.md). They are next
/// to the API objects, under a name that no CRD can have, so no role can reach them. They are exempt from the quota, so
/// that whoever fills the store cannot prevent a revocation or a rotation.
/// </summary>
public sealed class KeyRecords(IReplicatedStore store, string table)
{
    public const string Servers = "servers", Deliveries = "deliveries", Agents = "agents", Revoked = "revoked";
    public const string Joins = "joins", Logins = "logins", Logouts = "logouts";

    private readonly byte[] _prefix = Encoding.UTF8.GetBytes($"/registry/controlplane.dev/key_records/{table}/");

    /// <summary>The store's revision. No record changes while it stays the same.</summary>
    public long Revision => store.Latest.Revision.Value;

    public List<string> Names => [.. store.Latest.Range(_prefix, ObjectKeys.EndOf(_prefix))
        .Select(record => Encoding.UTF8.GetString(record.Key.Span[_prefix.Length..]))];

    /// <summary>Returns the nodes whose agents are expected in the table <see cref="Agents"/>.</summary>
    public static IEnumerable<string> NodesIn(IReplicatedStore store)
    {
        var prefix = ObjectKeys.Prefix(Node.Resource, null);
        return store.Latest.Range(prefix, ObjectKeys.EndOf(prefix))
            .Select(record => ObjectKeys.NameOf(Node.Resource, record.Key.Span).Name);
    }

    /// <summary>Completes when all tables include every write that was acknowledged before the call.</summary>
    public async Task CatchUpAsync(CancellationToken cancellationToken) => await store.ReadAsync(cancellationToken);

    /// <summary>Returns null if the record is missing, or if a client of the etcd port has damaged it.</summary>
    public JsonNode? Find(string name)
    {
        try
        {
            return store.Latest.Get(KeyOf(name)) is { } record ? JsonNode.Parse(record.Value.Span) : null;
        }
        catch (JsonException)
        {
            return null;
        }
    }

    /// <summary>Writes a record unless it already has the value.</summary>
    /// <exception cref="StoreUnavailableException">The write failed, or its outcome is unknown.</exception>
    public async Task PutAsync(string name, JsonObject value, CancellationToken cancellationToken)
    {
        var key = KeyOf(name);
        var bytes = Encoding.UTF8.GetBytes(value.ToJsonString());
        if (store.Latest.Get(key) is { } present && present.Value.Span.SequenceEqual(bytes)) return;
        await CommitAsync(new Transaction([], [new Operation.Put(key, bytes, LeaseId.None)], []), cancellationToken);
    }

    /// <summary>Writes a record unless one exists, atomically across all servers.</summary>
    /// <returns>The record that the table then has, as <see cref="Find"/> returns it.</returns>
    /// <exception cref="StoreUnavailableException">The write failed, or its outcome is unknown.</exception>
    public async Task<JsonNode?> GetOrAddAsync(string name, JsonObject value, CancellationToken cancellationToken)
    {
        var key = KeyOf(name);
        var isMissing = new Compare.CreatedRevision(key, Comparison.Equal, Store.Revision.Zero);
        var put = new Operation.Put(key, Encoding.UTF8.GetBytes(value.ToJsonString()), LeaseId.None);
        await CommitAsync(new Transaction([isMissing], [put], []), cancellationToken);
        await CatchUpAsync(cancellationToken);
        return Find(name);
    }

    /// <summary>Deletes the records whose names sort before <paramref name="name"/>.</summary>
    /// <exception cref="StoreUnavailableException">The write failed, or its outcome is unknown.</exception>
    public Task DeleteBeforeAsync(string name, CancellationToken cancellationToken) =>
        CommitAsync(new Transaction([], [new Operation.Delete(_prefix, KeyOf(name))], []), cancellationToken);

    private async Task CommitAsync(Transaction transaction, CancellationToken cancellationToken)
    {
        var command = transaction with { IgnoresQuota = true };
        var problem = await store.ProposeAsync(command, cancellationToken) switch
        {
            ProposalOutcome.Committed { Result: RejectedResult rejected } => rejected.Reason,
            ProposalOutcome.Committed => null,
            ProposalOutcome.Rejected rejected => rejected.Reason,
            ProposalOutcome.NotLeader or ProposalOutcome.Fenced => "no leader accepted the write; repeat the command",
            ProposalOutcome.Unknown => "no quorum confirmed the write; repeat the command",
        };
        if (problem is not null) throw new StoreUnavailableException(problem);
    }

    private byte[] KeyOf(string name) => [.. _prefix, .. Encoding.UTF8.GetBytes(name)];
}
